// Package expect has the checks that tests of all packages need.
package expect

import (
	"regexp"
	"strings"
	"testing"

	"dfs/internal/base/errors"
)

// NoError ends the test if err is not nil. A package with many calls shortens it: var must = expect.NoError.
func NoError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Error ends the test unless err is of that kind, and has the text in its message.
func Error(t testing.TB, err error, kind errors.Kind, text string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Fatalf("the error is %v; want %v with %q", err, kind, text)
	}
}

// Match fails the test unless text matches the regular expression, in which a dot also matches a newline.
func Match(t testing.TB, pattern, text string) {
	t.Helper()
	if !regexp.MustCompile("(?s)" + pattern).MatchString(text) {
		t.Errorf("this does not match %q:\n%s", pattern, text)
	}
}

// Value returns the result of a call that cannot fail in a working test, and panics after an error.
func Value[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
