package main

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/mirror/origin"
)

// valueMappers make kong read values as people type them, on the command line, in the environment
// and in the configuration file:
//
//	every text       ~/ at its start, or after file: or unix:, is the home directory
//	every duration   may be in days: 7d
//	type:"lower"     case does not matter: INFO
//	type:"commas"    a list whose values are separated by sep or by commas
func valueMappers() []kong.Option {
	text, duration := kong.MapperFunc(decodeText), kong.MapperFunc(decodeDuration)
	lists := listMapper(kong.NewRegistry().RegisterDefaults().
		RegisterKind(reflect.String, text).
		RegisterType(reflect.TypeFor[time.Duration](), duration).
		RegisterType(reflect.TypeFor[origin.Registry](), kong.MapperFunc(decodeRegistry)))
	return []kong.Option{
		kong.KindMapper(reflect.String, text),
		kong.KindMapper(reflect.Slice, lists),
		kong.TypeMapper(reflect.TypeFor[time.Duration](), duration),
		kong.TypeMapper(reflect.TypeFor[origin.Registry](), kong.MapperFunc(decodeRegistry)),
		kong.NamedMapper("lower", kong.MapperFunc(decodeLower)),
		kong.NamedMapper("commas", kong.MapperFunc(func(ctx *kong.DecodeContext, target reflect.Value) error {
			var value string
			if err := ctx.Scan.PopValueInto("list", &value); err != nil {
				return err
			}
			ctx.Scan.PushTyped(splitAtCommas(value, ctx.Value.Tag.Sep), kong.FlagValueToken)
			return lists.Decode(ctx, target)
		})),
	}
}

func decodeText(ctx *kong.DecodeContext, target reflect.Value) error {
	var value string
	if err := ctx.Scan.PopValueInto("string", &value); err != nil {
		return err
	}
	value, err := expandHome(value)
	target.SetString(value)
	return err
}

// decodeRegistry expands ~/ in the paths among a registry's options.
func decodeRegistry(ctx *kong.DecodeContext, target reflect.Value) error {
	var value string
	if err := ctx.Scan.PopValueInto("registry", &value); err != nil {
		return err
	}
	r, err := origin.ParseRegistry(value)
	for _, path := range []*string{&r.CA, &r.Cert, &r.Key, &r.Credentials} {
		if err == nil {
			*path, err = expandHome(*path)
		}
	}
	target.Set(reflect.ValueOf(r))
	return err
}

func decodeDuration(ctx *kong.DecodeContext, target reflect.Value) error {
	var value string
	if err := ctx.Scan.PopValueInto("duration", &value); err != nil {
		return err
	}
	d, err := units.ParseDuration(value)
	target.SetInt(int64(d))
	return err
}

func decodeLower(ctx *kong.DecodeContext, target reflect.Value) error {
	var value string
	if err := ctx.Scan.PopValueInto("word", &value); err != nil {
		return err
	}
	target.SetString(strings.ToLower(strings.TrimSpace(value)))
	return nil
}

// minFree is disk space: a size, or a share of the disk such as 15%.
type minFree struct {
	size  units.Bytes
	share float64 // 0 to 1; 0: size counts
}

func (m minFree) String() string {
	if m.share > 0 {
		return strconv.FormatFloat(100*m.share, 'g', 4, 64) + "%"
	}
	return m.size.String()
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *minFree) UnmarshalText(text []byte) (err error) {
	*m = minFree{}
	percent, isShare := strings.CutSuffix(strings.TrimSpace(string(text)), "%")
	if !isShare {
		return m.size.UnmarshalText(text)
	}
	m.share, err = strconv.ParseFloat(strings.TrimSpace(percent), 64)
	if m.share /= 100; err != nil || !(0 < m.share && m.share < 1) {
		return fmt.Errorf("%q is not a size such as 3GiB or a share such as 15%%", text)
	}
	return nil
}

// expandHome replaces a leading ~/ in a path by the home directory. The path may follow file: or
// unix:. Shells expand ~/ only at the start of a word, and nothing expands it in a configuration
// file.
func expandHome(value string) (string, error) {
	prefix, path := "", value
	for _, p := range []string{"file:", "unix:"} {
		if rest, ok := strings.CutPrefix(value, p); ok {
			prefix, path = p, rest
		}
	}
	rest, ok := strings.CutPrefix(path, "~/")
	if !ok {
		return value, nil
	}
	home, err := homeDir()
	if err != nil {
		return "", err
	}
	return prefix + filepath.Join(home, rest), nil
}

// homeDir returns $HOME or, for a service without it, what the user database says.
func homeDir() (string, error) {
	if home, err := os.UserHomeDir(); err == nil {
		return home, nil
	}
	u, err := user.Current()
	if err != nil || u.HomeDir == "" {
		return "", errors.New("~/ cannot be replaced, because this user has no home directory")
	}
	return u.HomeDir, nil
}

// splitAtCommas replaces the commas in a list by its separator. Only the paths of files may contain
// commas, so all that follows file: is one value.
func splitAtCommas(list string, sep rune) string {
	var out []string
	for _, value := range splitList(list, sep) {
		for !strings.HasPrefix(value, "file:") {
			first, rest, more := strings.Cut(value, ",")
			if !more {
				break
			}
			if first = strings.TrimSpace(first); first != "" {
				out = append(out, first)
			}
			value = strings.TrimSpace(rest)
		}
		out = append(out, value)
	}
	return kong.JoinEscaped(out, sep)
}
