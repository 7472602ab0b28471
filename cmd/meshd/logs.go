package main

import (
	"context"
	"log/slog"
	"os"

	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/gologshim"
)

var log = logging.Logger("meshd/cmd")

// setupLogs sends all logs to stderr, in the given format: text or json. level applies to the logs
// of meshd itself; libp2p and other libraries log warnings and errors only, unless GOLOG_LOG_LEVEL
// says otherwise.
func setupLogs(level, format string) error {
	c := logging.GetConfig()
	c.Stderr = true
	c.Stdout = false
	if format == "json" {
		c.Format = logging.JSONOutput
	}
	if os.Getenv("GOLOG_LOG_LEVEL") == "" {
		c.Level = logging.LevelWarn
	}
	logging.SetupLogging(c)
	if err := cleanLogs(); err != nil {
		return err
	}
	if err := logging.SetLogLevelRegex("^meshd/", level); err != nil {
		return err
	}
	libraries := errorsAsText{logging.SlogHandler()}
	slog.SetDefault(slog.New(libraries))
	gologshim.SetDefaultHandler(libraries)
	return nil
}

// errorsAsText is the slog.Handler for the logs of libraries. It turns errors into text, because
// go-log would write an error as the JSON of its exported fields, which is {} for most.
type errorsAsText struct{ slog.Handler }

// Handle implements slog.Handler.
func (h errorsAsText) Handle(ctx context.Context, r slog.Record) error {
	out := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	r.Attrs(func(a slog.Attr) bool {
		out.AddAttrs(errorAsText(a))
		return true
	})
	return h.Handler.Handle(ctx, out)
}

// WithAttrs implements slog.Handler.
func (h errorsAsText) WithAttrs(attrs []slog.Attr) slog.Handler {
	out := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		out[i] = errorAsText(a)
	}
	return errorsAsText{h.Handler.WithAttrs(out)}
}

// WithGroup implements slog.Handler.
func (h errorsAsText) WithGroup(name string) slog.Handler {
	return errorsAsText{h.Handler.WithGroup(name)}
}

func errorAsText(a slog.Attr) slog.Attr {
	if err, ok := a.Value.Resolve().Any().(error); ok {
		a.Value = slog.StringValue(err.Error())
	}
	return a
}
