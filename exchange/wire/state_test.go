package wire

import (
	"net/http"
	"testing"
	"testing/quick"
)

func TestStateSurvivesHeaders(t *testing.T) {
	survives := func(state [StateSize]byte) bool {
		h := http.Header{}
		SetState(h, state)
		return ParseState(h) == state && (len(h) == 0) == (state == [StateSize]byte{})
	}
	if err := quick.Check(survives, nil); err != nil || !survives([StateSize]byte{}) {
		t.Errorf("state changed: %v", err)
	}
}

func FuzzParseState(f *testing.F) {
	for _, text := range []string{"", "AQ", "!", "AQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyA"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		state, again := ParseState(http.Header{headerState: {text}}), http.Header{}
		SetState(again, state)
		if ParseState(again) != state || len(text) < 43 && len(again) > 0 {
			t.Errorf("%q gives %x", text, state)
		}
	})
}
