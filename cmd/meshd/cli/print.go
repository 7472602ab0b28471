package cli

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"text/tabwriter"

	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// PrintChecks prints a line for each check of doctor, followed by the suggested fix.
func PrintChecks(out io.Writer, checks []doctor.Check) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, c := range checks {
		safetext.Fprintf(w, "%s\t%s\t%s\n", c.Level, c.What, c.Found)
		if c.Do != "" {
			safetext.Fprintf(w, "\t\t-> %s\n", c.Do)
		}
	}
	return w.Flush()
}

// MeshSize says in a sentence how large the mesh is. It needs the status of /v1/status?check=true.
func MeshSize(s *api.Status) string {
	switch {
	case s.Peers == 0:
		return "This host is alone."
	case s.Verdict != nil && s.Verdict.Hosts > 1:
		return fmt.Sprintf("In a mesh of %d hosts.", s.Verdict.Hosts)
	}
	return fmt.Sprintf("In a mesh of which this node knows %d hosts.", s.Members+1)
}

var plainWord = regexp.MustCompile(`^[\w./:,=-]+$`)

// ShellLine returns a command for the user to copy. It quotes what a shell would not take for one
// word.
func ShellLine(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = word
		if !plainWord.MatchString(word) {
			quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(quoted, " ")
}

// WriteSecret prints a secret. If w is a file, as with `meshd key new > mesh.key`, only its owner
// may read it afterwards: nodes refuse secrets that others can read.
func WriteSecret(w io.Writer, secret string) error {
	if f, ok := safetext.Exact(w).(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			if err := f.Chmod(0o600); err != nil {
				return err
			}
		}
	}
	_, err := fmt.Fprint(w, secret)
	return err
}
