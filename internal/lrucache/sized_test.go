package lrucache

import "testing"

func TestSizedStaysWithinItsLimit(t *testing.T) {
	c := NewSized[string, int](10)
	c.Add("used", 1, 4)
	c.Add("unused", 2, 4)
	c.Get("used")
	c.Add("replaced", 3, 4)
	c.Add("replaced", 4, 6)
	c.Add("too large", 5, 11)
	for key, want := range map[string]int{"used": 1, "unused": 0, "replaced": 4, "too large": 0} {
		if got, ok := c.Get(key); got != want || ok != (want != 0) {
			t.Errorf("Get(%q) = %d, %v; want %d", key, got, ok, want)
		}
	}
}
