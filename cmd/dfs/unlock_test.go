package main

import (
	"fmt"
	"strings"
	"testing"

	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/tests/support/smalldisk"
)

// The node's log names the inner directory, and a shell completes it.
func TestUnlockTakesTheInnerDirectory(t *testing.T) {
	disk, _ := smalldisk.Encryptable(t, "32M")
	store := vault.At(disk)
	key, recipient, err := vault.NewRecoveryKey()
	if err == nil {
		err = store.Create(recipient, func(string, fscrypt.Key) error { return nil })
	}
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	c := newUnlockCommand()
	c.SetArgs([]string{"--check", store.Inner() + "/"})
	c.SetIn(strings.NewReader(key))
	c.SetOut(&out)
	if err := c.ExecuteContext(t.Context()); err != nil || !strings.Contains(out.String(), "is right") {
		t.Errorf("got %q, %v", out.String(), err)
	}
}

func TestCheckBesideAnotherKeyInTheConfiguration(t *testing.T) {
	disk, _ := smalldisk.Encryptable(t, "32M")
	store := vault.At(disk)
	own, recipient, err := vault.NewRecoveryKey()
	if err == nil {
		err = store.Create(recipient, func(string, fscrypt.Key) error { return nil })
	}
	named, other, otherErr := vault.NewRecoveryKey()
	if err != nil || otherErr != nil {
		t.Fatal(err, otherErr)
	}
	for _, test := range []struct {
		typed              string
		ownMade, namedMade int64
		passes             bool
	}{
		{typed: own}, {typed: own, namedMade: 3}, {typed: named, namedMade: 3},
		{typed: own, ownMade: 2}, {typed: own, ownMade: 2, namedMade: 3}, {typed: named, ownMade: 2, namedMade: 1},
		{typed: own, ownMade: 2, namedMade: 1, passes: true},
	} {
		dated := vault.Successor{Public: recipient, Made: test.ownMade}
		if _, err := store.Advance(vault.RecoveryWrap, dated); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		c := newUnlockCommand()
		c.SetOut(&out)
		err := checkTyped(c, store, vault.Unlocked, &roster.Encryption{Recovery: other, RecoveryMade: test.namedMade}, test.typed)
		if (err == nil) != test.passes || !strings.Contains(fmt.Sprint(out.String(), err), "keep both") {
			t.Errorf("%+v: got %q, %v", test, out.String(), err)
		}
	}
}
