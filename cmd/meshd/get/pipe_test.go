package get

import (
	"errors"
	"strings"
	"testing"
)

func TestPipeGoesOnOnlyIfItsStartComesAgain(t *testing.T) {
	for again, want := range map[string]string{"the same start": "the same start", "thE same start": "the sam"} {
		var out strings.Builder
		p := &pipe{w: &out}
		_, err := p.Write([]byte("the sam"))
		for _, parts := range [][]string{{again[:2]}, {again[:5], again[5:9], again[9:]}} {
			err = errors.Join(err, p.restart("other"))
			for _, part := range parts {
				if err == nil {
					_, err = p.Write([]byte(part))
				}
			}
		}
		var e *Error
		changed := errors.As(err, &e) && e.Code == ExitChanged
		if out.String() != want || changed != (again != want) {
			t.Errorf("%q: wrote %q, %v", again, out.String(), err)
		}
	}
}
