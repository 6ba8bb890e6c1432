package main

import (
	"strings"
	"testing"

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
