// Package expect has the checks that tests of all packages need.
package expect

import (
	"regexp"
	"testing"
)

// NoError ends the test if err is not nil. A package with many calls shortens it: var must = expect.NoError.
func NoError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Match fails the test unless text matches the regular expression, in which a dot also matches a newline.
func Match(t testing.TB, pattern, text string) {
	t.Helper()
	if !regexp.MustCompile("(?s)" + pattern).MatchString(text) {
		t.Errorf("this does not match %q:\n%s", pattern, text)
	}
}
