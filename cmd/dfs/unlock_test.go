package main

import (
	"fmt"
	"strings"
	"testing"

	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/testing/smalldisk"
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
	key, recipient, err := vault.NewRecoveryKey()
	if err == nil {
		err = store.Create(recipient, func(string, fscrypt.Key) error { return nil })
	}
	if err == nil {
		_, err = store.Advance(vault.RecoveryWrap, vault.Successor{Recipient: vault.Recipient{Public: recipient, Made: 2}})
	}
	if err != nil {
		t.Fatal(err)
	}
	for made, isOutdated := range map[int64]bool{0: false, 1: false, 3: true} {
		var out strings.Builder
		c := newUnlockCommand()
		c.SetOut(&out)
		err := checkTyped(c, store, vault.Unlocked, &roster.Encryption{Recovery: "age1other", RecoveryMade: made}, key)
		if (err != nil) != isOutdated || !strings.Contains(fmt.Sprint(out.String(), err), "keep it") {
			t.Errorf("beside a key of the date %d: got %q, %v", made, out.String(), err)
		}
	}
}
