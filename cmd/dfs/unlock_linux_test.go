package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/auth/vault"
)

// terminalWith returns a terminal at which text has been typed.
func terminalWith(t *testing.T, text string) *os.File {
	t.Helper()
	open := func(path string) *os.File {
		f, err := os.OpenFile(path, os.O_RDWR|unix.O_NOCTTY, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		return f
	}
	keys := open("/dev/ptmx")
	number, err := unix.IoctlGetInt(int(keys.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(keys.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	terminal := open(fmt.Sprint("/dev/pts/", number))
	if _, err := keys.WriteString(text); err != nil {
		t.Fatal(err)
	}
	return terminal
}

func TestTerminalAsksForTheRestOfARecoveryKey(t *testing.T) {
	key, _, err := vault.NewRecoveryKey()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for name, lines := range map[string][]string{
		"one line":            {key},
		"three lines":         {strings.ToLower(key[:30]), " " + key[30:50], key[50:]},
		"empty lines give up": {key[:30], "", "", ""},
		"after a line break":  {"", key},
		"a passphrase":        {"five words that nobody guesses"},
	} {
		typed := strings.Join(lines, "\n") + "\n"
		want := strings.Trim(typed, "\n") + "\n"
		restPrompts := strings.Count(strings.TrimLeft(typed, "\n"), "\n") - 1
		var prompts strings.Builder
		c := newUnlockCommand()
		c.SetContext(ctx)
		c.SetIn(terminalWith(t, typed+"the next command\n"))
		c.SetErr(&prompts)
		got, err := readTyped(c, "Key: ")
		if err != nil || got != want || strings.Count(prompts.String(), "The rest of the key") != restPrompts {
			t.Errorf("%s: got %q, %v, after the prompts %q", name, got, err, prompts.String())
		}
	}
}
