package main

import (
	"reflect"
	"strings"

	"github.com/alecthomas/kong"
)

// listMapper reads a list as the default mapper in a registry does, but splits the list itself. The
// time that kong takes for that grows with the square of an item's length.
func listMapper(registry *kong.Registry) kong.MapperFunc {
	return func(ctx *kong.DecodeContext, target reflect.Value) error {
		mapper := registry.ForType(target.Type())
		token := ctx.Scan.Peek()
		text, isText := token.Value.(string)
		if !isText || ctx.Value.Flag == nil || ctx.Value.Tag.Sep == noSeparator {
			return mapper.Decode(ctx, target)
		}
		ctx.Scan.Pop()
		tag := *ctx.Value.Tag
		tag.Sep = noSeparator
		value := *ctx.Value
		value.Tag = &tag
		for _, item := range splitList(text, ctx.Value.Tag.Sep) {
			if err := mapper.Decode(&kong.DecodeContext{Value: &value, Scan: kong.ScanAsType(token.Type, item)}, target); err != nil {
				return err
			}
		}
		return nil
	}
}

// noSeparator is kong's separator of a flag with sep:"none".
const noSeparator = -1

// splitList returns the items between the separators that no backslash escapes, as kong.SplitEscaped
// does. The separator has to be ASCII.
func splitList(text string, sep rune) (items []string) {
	unescape := func(item string) string { return strings.ReplaceAll(item, `\`+string(sep), string(sep)) }
	start := 0
	for i := 0; i < len(text); i++ {
		switch rune(text[i]) {
		case '\\':
			i++
		case sep:
			items = append(items, unescape(text[start:i]))
			start = i + 1
		}
	}
	if start < len(text) {
		items = append(items, unescape(text[start:]))
	}
	return items
}
