package setup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/tailscale/hujson"
)

// Keys of daemon.json.
const (
	mirrorsKey = "registry-mirrors"
	proxiesKey = "proxies"
)

// addMirror returns the content of daemon.json with url as the first or the last mirror. All other
// bytes stay as they are.
func addMirror(path string, old []byte, url string, last bool) ([]byte, error) {
	if len(bytes.TrimSpace(old)) == 0 {
		return fmt.Appendf(nil, "{\n  %q: [%q]\n}\n", mirrorsKey, url), nil
	}
	v, root, err := parseJSON(path, old)
	if err != nil {
		return nil, err
	}
	i := member(root, mirrorsKey)
	if i < 0 {
		appendMember(root, mirrorsKey, &hujson.Array{Elements: []hujson.Value{{Value: hujson.String(url)}}})
		return v.Pack(), nil
	}
	list, err := mirrors(path, root, i)
	if err != nil {
		return nil, err
	}
	if indexOf(list, url) >= 0 {
		return old, nil
	}
	if last {
		list.Elements = append(list.Elements, hujson.Value{BeforeExtra: hujson.Extra(" "), Value: hujson.String(url)})
		return v.Pack(), nil
	}
	first := hujson.Value{Value: hujson.String(url)}
	if len(list.Elements) > 0 {
		first.BeforeExtra = list.Elements[0].BeforeExtra
		if len(first.BeforeExtra) == 0 {
			list.Elements[0].BeforeExtra = hujson.Extra(" ")
		}
	}
	list.Elements = slices.Insert(list.Elements, 0, first)
	return v.Pack(), nil
}

// removeMirror removes url from the list of mirrors, and the list itself if url was the only
// mirror.
func removeMirror(path string, old []byte, url string) ([]byte, error) {
	if len(bytes.TrimSpace(old)) == 0 {
		return old, nil
	}
	v, root, err := parseJSON(path, old)
	if err != nil {
		return nil, err
	}
	i := member(root, mirrorsKey)
	if i < 0 {
		return old, nil
	}
	list, err := mirrors(path, root, i)
	if err != nil {
		return nil, err
	}
	n := indexOf(list, url)
	switch {
	case n < 0:
		return old, nil
	case len(list.Elements) > 1:
		if n == 0 {
			list.Elements[1].BeforeExtra = list.Elements[0].BeforeExtra
		}
		list.Elements = slices.Delete(list.Elements, n, n+1)
	case member(&hujson.Object{Members: root.Members[:i]}, mirrorsKey) >= 0: // docker would use that list instead
		list.Elements = nil
	default:
		root.Members = slices.Delete(root.Members, i, i+1)
	}
	if len(root.Members) == 0 {
		return nil, nil
	}
	return v.Pack(), nil
}

// removeMirrors is removeMirror for several URLs.
func removeMirrors(path string, text []byte, urls []string) (_ []byte, err error) {
	for _, url := range urls {
		if text, err = removeMirror(path, text, url); err != nil {
			return nil, err
		}
	}
	return text, nil
}

// replaceMirror puts the URL to in the place of from in the list of mirrors, unless the list has it
// already.
func replaceMirror(path string, old []byte, from, to string) ([]byte, error) {
	v, root, err := parseJSON(path, old)
	if err != nil || member(root, mirrorsKey) < 0 {
		return old, err
	}
	list, err := mirrors(path, root, member(root, mirrorsKey))
	if err != nil {
		return nil, err
	}
	n := indexOf(list, from)
	if n < 0 || indexOf(list, to) >= 0 {
		return removeMirror(path, old, from)
	}
	list.Elements[n].Value = hujson.String(to)
	return v.Pack(), nil
}

// setMember gives a key this JSON text as its value, or removes the key if the text is "".
func setMember(path string, old []byte, key, text string) ([]byte, error) {
	if len(bytes.TrimSpace(old)) == 0 {
		old = []byte("{}\n")
	}
	v, root, err := parseJSON(path, old)
	if err != nil {
		return nil, err
	}
	if member(root, key) < 0 {
		appendMember(root, key, nil)
	}
	i := member(root, key)
	if text == "" {
		root.Members = slices.Delete(root.Members, i, i+1)
		if len(root.Members) == 0 {
			return nil, nil
		}
		root.Members[len(root.Members)-1].Value.AfterExtra = nil // else hujson ends the object with a comma
		return v.Pack(), nil
	}
	value, err := hujson.Parse([]byte(text))
	if err != nil {
		return nil, fmt.Errorf("%s: new value of %s: %w: %w", path, key, err, errUnchanged)
	}
	root.Members[i].Value.Value = value.Value
	return v.Pack(), nil
}

// appendMember adds a key, indented like the one before it.
func appendMember(root *hujson.Object, key string, value hujson.ValueTrimmed) {
	name := hujson.Value{Value: hujson.String(key)}
	if n := len(root.Members); n > 0 {
		name.BeforeExtra = root.Members[n-1].Name.BeforeExtra
	}
	root.Members = append(root.Members, hujson.ObjectMember{Name: name, Value: hujson.Value{BeforeExtra: hujson.Extra(" "), Value: value}})
}

// parseJSON parses daemon.json. It accepts only what docker accepts, but the result preserves
// white space.
func parseJSON(path string, data []byte) (hujson.Value, *hujson.Object, error) {
	if err := json.Unmarshal(data, &map[string]any{}); err != nil {
		line := 1
		var syntax *json.SyntaxError
		if errors.As(err, &syntax) {
			line += bytes.Count(data[:syntax.Offset], []byte("\n"))
		}
		return hujson.Value{}, nil, fmt.Errorf("%s:%d: %w: %w", path, line, err, errUnchanged)
	}
	v, err := hujson.Parse(data)
	if err != nil {
		return v, nil, fmt.Errorf("%s: %w: %w", path, err, errUnchanged)
	}
	root, ok := v.Value.(*hujson.Object)
	if !ok {
		return v, nil, fmt.Errorf("%s: not an object: %w", path, errUnchanged)
	}
	return v, root, nil
}

// member returns the index of a key in the object, -1 if there is none. If there are
// several, docker uses the last one.
func member(root *hujson.Object, key string) int {
	for i, m := range slices.Backward(root.Members) {
		if name, ok := m.Name.Value.(hujson.Literal); ok && name.String() == key {
			return i
		}
	}
	return -1
}

// mirrors returns the list of mirrors, which is member i. docker takes null for an empty list.
func mirrors(path string, root *hujson.Object, i int) (*hujson.Array, error) {
	if l, ok := root.Members[i].Value.Value.(hujson.Literal); ok && l.Kind() == 'n' {
		root.Members[i].Value.Value = &hujson.Array{}
	}
	list, ok := root.Members[i].Value.Value.(*hujson.Array)
	if !ok {
		return nil, fmt.Errorf("%s: %s is not a list: %w", path, mirrorsKey, errUnchanged)
	}
	return list, nil
}

// indexOf returns the index of url in a list of mirrors, or -1. A slash at the end makes no
// difference.
func indexOf(list *hujson.Array, url string) int {
	return slices.IndexFunc(list.Elements, func(v hujson.Value) bool {
		l, ok := v.Value.(hujson.Literal)
		return ok && l.Kind() == '"' && (l.String() == url || l.String() == url+"/")
	})
}
