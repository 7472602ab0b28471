package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	logging "github.com/ipfs/go-log/v2"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/safetext"
)

// cleanLogs makes go-log write as its configuration says, but through package safetext. go-log takes
// no writer, so this replaces its core, and has to follow each call of logging.SetupLogging.
func cleanLogs() error {
	c := logging.GetConfig()
	paths := []string{c.File, c.URL}
	if c.Stderr {
		paths = append(paths, "stderr")
	}
	if c.Stdout {
		paths = append(paths, "stdout")
	}
	out, _, err := zap.Open(slices.DeleteFunc(paths, func(path string) bool { return path == "" })...)
	if err != nil {
		return fmt.Errorf("open the log: %w", err)
	}
	core := newLogCore(c.Format, out)
	for name, value := range c.Labels {
		core = core.With([]zap.Field{zap.String(name, value)})
	}
	logging.SetPrimaryCore(core)
	return nil
}

// newLogCore returns a core that writes entries of all levels in a format of go-log.
func newLogCore(format logging.LogFormat, out io.Writer) zapcore.Core {
	out = logDigests{out}
	c := zap.NewProductionEncoderConfig()
	c.EncodeTime = zapcore.ISO8601TimeEncoder
	if format == logging.JSONOutput {
		return zapcore.NewCore(zapcore.NewJSONEncoder(c), zapcore.AddSync(safetext.NewWriter(out)), zapcore.DebugLevel)
	}
	c.EncodeLevel = zapcore.CapitalLevelEncoder
	if format == logging.ColorizedOutput {
		c.EncodeLevel = zapcore.CapitalColorLevelEncoder
	}
	return zapcore.NewCore(zapcore.NewConsoleEncoder(c), zapcore.AddSync(logLines{out}), zapcore.DebugLevel)
}

// logDigests is the output of a log that names blobs by their digests. Each write is one entry.
type logDigests struct{ out io.Writer }

func (l logDigests) Write(entry []byte) (int, error) {
	if _, err := io.WriteString(l.out, store.WithDigests(string(entry))); err != nil {
		return 0, err
	}
	return len(entry), nil
}

// logLines is the output of a log in the text format. Each write is one entry.
type logLines struct{ out io.Writer }

// ownColumns is how many columns of an entry have no text from elsewhere: the time, and the level
// with its colour.
const ownColumns = 2

// Write writes an entry as one line.
func (l logLines) Write(entry []byte) (int, error) {
	columns := strings.Split(strings.TrimSuffix(string(entry), "\n"), "\t")
	for i := ownColumns; i < len(columns); i++ {
		columns[i] = safetext.Line(columns[i])
	}
	if _, err := io.WriteString(l.out, strings.Join(columns, "\t")+"\n"); err != nil {
		return 0, err
	}
	return len(entry), nil
}
