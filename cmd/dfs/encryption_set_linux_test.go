package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"dfs/tests/support/expect"
)

func TestTerminalAsksAgainForAPassphrase(t *testing.T) {
	const good = "five random words make one\n"
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, test := range []struct {
		name, typed, shown string
		isSet              bool
	}{
		{"too short", "1234567\n" + good + good, "needs at least 12", true},
		{"a typing mistake", good + "x" + good + good + good, "differ", true},
		{"empty lines give up", "1234567\n\n\n\n", "needs at least 12", false},
	} {
		var screen strings.Builder
		change := &settingsChange{command: newUnlockCommand()}
		change.command.SetContext(ctx)
		change.command.SetIn(terminalWith(t, test.typed))
		change.command.SetErr(&screen)
		err := change.askPassphrase()
		if isSet := change.request.Passphrase.Public != ""; isSet != test.isSet || isSet != (err == nil) {
			t.Errorf("%s: the passphrase is set: %v, %v", test.name, isSet, err)
		}
		expect.Match(t, `^New passphrase \(at least 12 characters\): \n.*`+test.shown+`.*\nNew passphrase`, screen.String())
	}
}
