// Package parse reads the addresses, sizes, durations, id lists, paths and file modes that users type. Flags, mount
// options, the environment and the shell all use it, so a form that works in one place works in all.
//
// Every error is of KindInvalid, quotes the input, names the cause and shows a valid form. Input with two plausible
// meanings is refused.
package parse

import (
	"strings"
	"unicode"

	"dfs/internal/base/errors"
)

func invalid(format string, args ...any) error {
	return errors.New(errors.KindInvalid, format, args...)
}

// items splits a list at commas and white space. Empty items are left out.
func items(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

func isDigits(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }
