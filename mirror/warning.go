package mirror

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/meshd-project/meshd/mirror/names"
)

// setWarnings passes a registry's warnings on to a client.
func setWarnings(h http.Header, warnings []string) {
	if len(warnings) > 0 {
		h["Warning"] = warnings
	}
}

// setStaleHeaders tells the client in an outage how old the registry's response is (RFC 9111 section
// 5.1), and adds a warning in the form of a registry's.
func setStaleHeaders(h http.Header, b names.Basis) {
	if b.Since.IsZero() {
		return
	}
	age := time.Since(b.Since).Round(time.Millisecond)
	h.Set("Age", strconv.FormatInt(int64(age/time.Second), 10))
	h.Add("Warning", fmt.Sprintf(`299 - "the registry does not answer; this is what the tag named %v ago"`, age.Round(time.Second)))
}
