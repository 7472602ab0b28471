package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
	"github.com/meshd-project/meshd/internal/textfile"
	"go.yaml.in/yaml/v4"
)

// maxConfigFile is the most bytes that a configuration file may have.
const maxConfigFile = 1 << 20

// fileConfig is a parsed configuration file. As a kong.Resolver it gives values to the flags of
// `meshd run`: its keys are the names of the flags. Errors about keys name the line.
type fileConfig struct {
	name   string
	text   []byte
	values map[string]*yaml.Node
	keys   []*yaml.Node // in the order of the file, for errors
}

// configFlag is the path of the configuration file.
type configFlag string

// BeforeResolve reads the file. kong calls it for every command if the flag or MESHD_CONFIG is
// set, but only `meshd run` uses the file.
func (configFlag) BeforeResolve(ctx *kong.Context, trace *kong.Path) error {
	if cmd := ctx.Selected(); cmd == nil || cmd.Name != "run" {
		return nil
	}
	path, _ := ctx.FlagValue(trace.Flag).(configFlag)
	c, err := readConfig(string(path))
	if err != nil {
		return err
	}
	ctx.AddResolver(c)
	return c.checkValues(ctx)
}

// checkValues returns the first error that Resolve would return. If Resolve reported it, kong
// would put the name of a flag in front of the message.
func (c *fileConfig) checkValues(ctx *kong.Context) error {
	for _, f := range runFlags(ctx.Model) {
		if isOnCommandLine(ctx, f) {
			continue
		}
		if _, err := c.Resolve(ctx, nil, f); err != nil {
			return err
		}
	}
	return nil
}

func readConfig(path string) (*fileConfig, error) {
	text, err := textfile.Read(path, maxConfigFile)
	if err != nil {
		return nil, err
	}
	return parseConfig(path, text)
}

// parseConfig parses a file. Errors mention it by name.
func parseConfig(name string, data []byte) (*fileConfig, error) {
	c := &fileConfig{name: name, text: data, values: map[string]*yaml.Node{}}
	var doc, second yaml.Node
	dec := yaml.NewDecoder(bytes.NewReader(data))
	if err := dec.Decode(&doc); err != nil && err != io.EOF {
		return nil, explainYAML(c.name, data, err)
	}
	if err := dec.Decode(&second); err == nil {
		return nil, c.errorf(&second, "more than one YAML document")
	} else if err != io.EOF {
		return nil, explainYAML(c.name, data, err)
	}
	if len(doc.Content) == 0 { // empty, or comments only
		return c, nil
	}
	root := doc.Content[0]
	if _, err := textfile.YAMLSize(root); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if root.Kind != yaml.MappingNode {
		return nil, c.errorf(root, "want KEY: VALUE lines")
	}
	for i := 0; i+1 < len(root.Content); i += 2 {
		key, value := root.Content[i], root.Content[i+1]
		if _, twice := c.values[key.Value]; twice {
			return nil, c.errorf(key, "duplicate key %q", key.Value)
		}
		c.values[key.Value] = value
		c.keys = append(c.keys, key)
	}
	return c, nil
}

// explainYAML adds to an error of the YAML parser what its author has to change.
func explainYAML(name string, data []byte, err error) error {
	if line, problem := textfile.YAMLSlip(data); line > 0 {
		return fmt.Errorf("%s:%d: %s", name, line, problem)
	}
	return fmt.Errorf("%s: %w%s", name, err, textfile.YAMLHint(err))
}

// Validate implements kong.Resolver. It refuses keys that are not flags of `meshd run`.
func (c *fileConfig) Validate(app *kong.Application) error {
	var known []string
	for _, f := range runFlags(app) {
		if isSetting(f) {
			known = append(known, f.Name)
		}
	}
	for _, key := range c.keys {
		if !slices.Contains(known, key.Value) {
			return c.errorf(key, "unknown key %q%s", key.Value, didYouMean(key.Value, known))
		}
	}
	return nil
}

// isSetting reports whether a flag of `meshd run` is also a key of the file.
func isSetting(f *kong.Flag) bool { return f.Name != "config" && f.Name != "help" && f.Name != "check" }

func isOnCommandLine(ctx *kong.Context, f *kong.Flag) bool {
	return slices.ContainsFunc(ctx.Path, func(p *kong.Path) bool { return p.Flag == f && !p.Resolved })
}

// hasVariable reports whether the environment has a value for a flag.
func hasVariable(f *kong.Flag) bool {
	return slices.ContainsFunc(f.Envs, func(name string) bool {
		_, set := os.LookupEnv(name)
		return set
	})
}

// Resolve implements kong.Resolver. kong would prefer the value from the file to that of the
// environment variable. So Resolve returns nothing for a flag whose variable is set.
func (c *fileConfig) Resolve(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	value, ok := c.values[flag.Name]
	if !ok || hasVariable(flag) {
		return nil, nil
	}
	if value.Kind == yaml.AliasNode {
		value = value.Alias
	}
	if flag.IsSlice() {
		return c.list(flag, value)
	}
	if value.Kind != yaml.ScalarNode || value.Tag == "!!null" {
		return nil, c.errorf(value, "%s: want one value", flag.Name)
	}
	return value.Value, c.try(flag, value, value.Value)
}

// try checks that text is a valid value of the flag; at is its place in the file. kong checks the
// same later, but its error would not name the line.
func (c *fileConfig) try(flag *kong.Flag, at *yaml.Node, text string) error {
	token := kong.Token{Type: kong.FlagValueToken, Value: text}
	value := reflect.New(flag.Target.Type()).Elem()
	if err := flag.Parse(kong.ScanFromTokens(token), value); err != nil {
		return c.errorf(at, "%s: %s", flag.Name, strings.TrimPrefix(err.Error(), flag.ShortSummary()+": "))
	}
	if flag.Enum != "" && !flag.EnumMap()[value.String()] {
		return c.errorf(at, "%s: %q: want one of %s", flag.Name, text, strings.Join(flag.EnumSlice(), ", "))
	}
	return nil
}

// list returns the value of a flag that may be repeated, as text for kong. In the file, the value
// is a single item or a list of items.
func (c *fileConfig) list(flag *kong.Flag, value *yaml.Node) (any, error) {
	items := []*yaml.Node{value}
	if value.Kind == yaml.SequenceNode {
		items = value.Content
	}
	texts := make([]string, 0, len(items))
	for _, item := range items {
		text, err := c.listItem(flag.Name, item)
		if err != nil {
			return nil, err
		}
		text = kong.JoinEscaped([]string{text}, flag.Tag.Sep)
		if err := c.try(flag, item, text); err != nil {
			return nil, err
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, string(flag.Tag.Sep)), nil
}

func (c *fileConfig) listItem(name string, item *yaml.Node) (string, error) {
	if item.Kind == yaml.AliasNode {
		item = item.Alias
	}
	if item.Kind == yaml.ScalarNode && item.Tag != "!!null" {
		return item.Value, nil
	}
	if name == "registry" && item.Kind == yaml.MappingNode {
		return c.registryItem(item)
	}
	if name == "proxy-rule" && item.Kind == yaml.MappingNode {
		return c.ruleItem(item)
	}
	return "", c.errorf(item, "%s: want a value or a list of values", name)
}

// ruleItem converts a proxy rule to the text of the flag. In the file it is {host: HOST[:PORT],
// action: ACTION} or {regexp: REGEXP, action: ACTION}.
func (c *fileConfig) ruleItem(item *yaml.Node) (string, error) {
	var pattern, action string
	for i := 0; i+1 < len(item.Content); i += 2 {
		key, value := item.Content[i], item.Content[i+1]
		if value.Kind != yaml.ScalarNode {
			return "", c.errorf(value, "proxy-rule: %s: want one value", key.Value)
		}
		switch {
		case key.Value == "host" && pattern == "":
			pattern = value.Value
		case key.Value == "regexp" && pattern == "":
			pattern = "/" + value.Value + "/"
		case key.Value == "action":
			action = value.Value
		default:
			return "", c.errorf(key, "proxy-rule: key %q: want action, and host or regexp", key.Value)
		}
	}
	return pattern + "=" + action, nil
}

// registryItem converts a registry to the text of the flag. In the file it is a mapping with the
// options of the flag as keys, such as {host: HOST, url: URL, ca: FILE, insecure: true}. The keys
// url and mirror may have a list of URLs.
func (c *fileConfig) registryItem(item *yaml.Node) (string, error) {
	var host string
	var addresses, options []string
	seen := map[string]bool{}
	for i := 0; i+1 < len(item.Content); i += 2 {
		key, value := item.Content[i], item.Content[i+1]
		if seen[key.Value] {
			return "", c.errorf(key, "registry: duplicate key %q (url and mirror may have a list)", key.Value)
		}
		seen[key.Value] = true
		values, err := c.registryValues(key, value)
		if err != nil {
			return "", err
		}
		switch key.Value {
		case "host":
			host = values[0]
		case "url":
			addresses = values
		case "mirror", "proxy", "ca", "cert", "key", "credentials", "zone":
			for _, v := range values {
				options = append(options, key.Value+"="+v)
			}
		case "http-storage", "insecure":
			var on bool
			if err := value.Decode(&on); err != nil {
				return "", c.errorf(value, "registry: %s: want true or false", key.Value)
			}
			if on {
				options = append(options, key.Value)
			}
		default:
			return "", c.errorf(key, "registry: unknown key %q: want host, url, mirror, proxy, ca, cert, key, credentials, zone, http-storage or insecure", key.Value)
		}
	}
	for i := range addresses[min(1, len(addresses)):] {
		addresses[i+1] = "url=" + addresses[i+1]
	}
	return host + "=" + strings.Join(append(addresses, options...), ","), nil
}

// registryValues returns the values of one key of a registry. Only url and mirror may have
// several.
func (c *fileConfig) registryValues(key, value *yaml.Node) ([]string, error) {
	items := []*yaml.Node{value}
	if value.Kind == yaml.SequenceNode && (key.Value == "url" || key.Value == "mirror") {
		items = value.Content
	}
	var values []string
	for _, item := range items {
		if item.Kind != yaml.ScalarNode || item.Tag == "!!null" || strings.Contains(item.Value, ",") {
			return nil, c.errorf(item, "registry: %s: want one value without a comma", key.Value)
		}
		values = append(values, item.Value)
	}
	return values, nil
}

func (c *fileConfig) errorf(at *yaml.Node, format string, args ...any) error {
	if line, problem := textfile.YAMLSlip(c.text); line > 0 && line == at.Line {
		return fmt.Errorf("%s:%d: %w (%s)", c.name, line, fmt.Errorf(format, args...), problem)
	}
	return fmt.Errorf("%s:%d: %w", c.name, at.Line, fmt.Errorf(format, args...))
}
