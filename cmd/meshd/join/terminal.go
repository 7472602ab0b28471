package join

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/internal/textfile"
)

// maxInput is how many bytes of standard input are searched for an invitation.
const maxInput = 64 << 10

var errInterrupted = errors.New("interrupted")

func isTerminal(w io.Writer) bool { return safetext.Terminal(w) != nil }

// readInvitation asks for the invitation if in is a terminal, and otherwise reads it from in.
func readInvitation(ctx context.Context, in *os.File, prompts io.Writer) (invitation, error) {
	read := func() ([]byte, error) { return readUpToInvitation(in) }
	fd := int(in.Fd())
	if before, err := term.MakeRaw(fd); err == nil {
		defer term.Restore(fd, before) //nolint:errcheck // nothing else could be done
		read = func() ([]byte, error) { return askForInvitation(in, safetext.Exact(prompts)) }
	}
	text, err := unlessInterrupted(ctx, read)
	if err != nil {
		return invitation{}, err
	}
	return parseInvitation(text)
}

// askForInvitation reads a line from a terminal in raw mode, and does not show it.
func askForInvitation(in io.Reader, prompts io.Writer) ([]byte, error) {
	screen := struct {
		io.Reader
		io.Writer
	}{in, prompts}
	terminal := term.NewTerminal(screen, "")
	for {
		line, err := terminal.ReadPassword(`Paste the line from "meshd invite" (it is not shown), and press Enter: `)
		if errors.Is(err, io.EOF) { // Ctrl-C or Ctrl-D
			fmt.Fprint(prompts, "\r\n")
			return nil, errInterrupted
		}
		if err != nil || strings.TrimSpace(line) != "" { // a copied line may begin with a line break
			return []byte(line), err
		}
	}
}

// readUpToInvitation returns the text up to the end of the first line that has an invitation. It
// does not wait for the end of the input, because the sender may be waiting for something else.
func readUpToInvitation(in io.Reader) ([]byte, error) {
	var text []byte
	lines := bufio.NewReader(io.LimitReader(in, maxInput))
	for {
		line, err := lines.ReadBytes('\n')
		if invitationWord.Match(line) {
			return line, nil
		}
		text = append(text, line...)
		if errors.Is(err, io.EOF) {
			text, _ = textfile.Decode(text) // it may be UTF-16; what is not text has no invitation
			return text, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// unlessInterrupted returns what read returns, unless ctx ends first. The program is then about to
// exit, so read is left waiting.
func unlessInterrupted(ctx context.Context, read func() ([]byte, error)) ([]byte, error) {
	var text []byte
	done := make(chan error, 1)
	go func() {
		var err error
		text, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return text, err
	case <-ctx.Done():
		return nil, errInterrupted
	}
}

// user is whoever runs the command.
type user struct {
	out io.Writer
	// canAsk means that somebody sees the output. A script may have a terminal that nobody watches.
	canAsk bool
}

func (u user) tell(format string, args ...any) { safetext.Fprintf(u.out, format+"\n", args...) }

// The choices that end a question. The capital letter is the answer that Enter gives.
const (
	usuallyYes = "[Y/n]"
	usuallyNo  = "[y/N]"
)

// agrees asks a question at the terminal, because standard input may be a pipe. Without a terminal
// the answer is no.
func (u user) agrees(ctx context.Context, question, choices string) bool {
	if !u.canAsk {
		return false
	}
	tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return false
	}
	defer tty.Close()
	discardTypedAhead(tty)
	safetext.Fprintf(tty, "%s %s ", safetext.Block(question), choices)
	line, err := unlessInterrupted(ctx, func() ([]byte, error) { return bufio.NewReader(tty).ReadBytes('\n') })
	if err != nil {
		fmt.Fprintln(tty)
		return false
	}
	answer := strings.ToLower(strings.TrimSpace(string(line)))
	if answer == "" {
		return choices == usuallyYes
	}
	return answer == "y" || answer == "yes"
}

// discardTypedAhead drops what was typed before a question, so that an extra Enter after the
// invitation does not answer it.
func discardTypedAhead(tty *os.File) {
	if tty.SetReadDeadline(time.Now().Add(50*time.Millisecond)) == nil {
		_, _ = io.Copy(io.Discard, tty)
		_ = tty.SetReadDeadline(time.Time{})
	}
}
