package dialog

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	"dfs/internal/base/errors"
)

func TestNumbersAsPeopleTypeThem(t *testing.T) {
	for answer, want := range map[string][]int{
		"1, 3": {1, 3}, "3 1": {3, 1}, "1,3,": {1, 3}, "2-4": {2, 3, 4}, "1; 1\t2": {1, 2}, "1\u00a03": {1, 3},
		"": nil, ",": nil, "0": nil, "5": nil, "13": nil, "3-2": nil, "-1": nil, "1.3": nil, "one": nil,
		"1-99999999999999999999": nil,
	} {
		got, err := Numbers(answer, 4)
		if !slices.Equal(got, want) || (err == nil) != (want != nil) {
			t.Errorf("%q gives %v, %v; want %v", answer, got, err, want)
		}
	}
}

func TestConfirm(t *testing.T) {
	for _, c := range []struct {
		typed, proposal string
		want            bool
	}{
		{"Y\n", "no", true}, {"yes \r\n", "", true}, {"\ufeffYES.\n", "", true}, {"\n", "yes", true}, {"\n", "no", false},
		{"N\n", "yes", false}, {"\nja\nyes no\nno\n", "", false},
	} {
		d := New(strings.NewReader(c.typed+"maybe\n"), io.Discard)
		if got, err := d.Confirm(t.Context(), "Go on?", c.proposal); got != c.want || err != nil {
			t.Errorf("%q with the proposal %q gives %v, %v", c.typed, c.proposal, got, err)
		}
	}
}

func TestNoAnswerIsNoYes(t *testing.T) {
	silent, keys := io.Pipe()
	defer func() { _ = keys.Close() }()
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	for name, ask := range map[string]func() (bool, error){
		"Ctrl-D": func() (bool, error) {
			return New(strings.NewReader(""), io.Discard).Confirm(t.Context(), "Go on?", "yes")
		},
		"Ctrl-C": func() (bool, error) { return New(silent, io.Discard).Confirm(interrupted, "Go on?", "yes") },
	} {
		if isYes, err := ask(); isYes || !errors.Is(err, errors.KindInterrupted) {
			t.Errorf("%s gives %v, %v", name, isYes, err)
		}
	}
}

func TestAPathLosesItsQuotes(t *testing.T) {
	var got string
	d := New(strings.NewReader(" '/srv/my disk' \n"), io.Discard)
	err := d.Ask(t.Context(), "Where?", "", func(answer string) error {
		got = answer
		return nil
	})
	if got != "/srv/my disk" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestWrapKeepsCommandsWholeAndEscapes(t *testing.T) {
	command := "  dfs node adopt" + strings.Repeat(" --disk /srv/disk", 6)
	lines := strings.Split(Wrap("1. ", "   ", strings.Repeat("wörd ", 30)+"\x1b[2J\n"+command), "\n")
	want := []string{"1. " + strings.Repeat("wörd ", 14) + "wörd", "   " + strings.Repeat("wörd ", 14) + "wörd",
		`   \x1b[2J`, "   " + command}
	if !slices.Equal(lines, want) {
		t.Errorf("got %q\nwant %q", lines, want)
	}
}
