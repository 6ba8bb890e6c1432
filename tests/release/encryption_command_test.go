package release

import (
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
)

// encryptionLines run in order on an encrypted site with a pool. Their standard input is the passphrase.
var encryptionLines = []string{
	"encryption status", "encryption status --json", "status --json", "disk ls --json",
	"unlock", "unlock missing", "unlock a", "unlock --check", "encryption enable", "encryption set",
	"encryption set --unlock no-such-mode", "encryption set --unlock manual", "encryption set --new-recovery-key",
	"pool narrow --in 14d", "pool narrow --in no-time", "pool narrow",
}

// TestEncryptionCommands covers the exit codes and JSON fields of the commands for encryption and for narrowing, which
// came with release 0.5.
func TestEncryptionCommands(t *testing.T) {
	machine.Need(t, machine.Encryption)
	t.Parallel()
	checkBinary(t, "encryption-commands.txt", func(t *testing.T, binary string) []string {
		s := newSite(t, binary)
		s.foundEncrypted([]string{harness.FreeAddress(t), harness.FreeAddress(t)})
		s.waitKeysSettled()
		s.input = passphrase
		return s.lineFacts(encryptionLines, strings.NewReplacer())
	})
}
