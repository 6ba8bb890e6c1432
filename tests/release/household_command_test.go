package release

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/tests/harness"
)

// accountLines run in order on a site with the accounts of addAccounts. KEY stands for a file with a further key.
// dfs share gets only lines that it must refuse, and no login, because it would change this machine's services.
var accountLines = []string{
	"user ls", "user ls --json", "user add anna --password-stdin", "user add root --password-stdin",
	"user add carl --password-stdin", "user add carl --adopt --key KEY", "user add dora --uid 1000 --password-stdin",
	"user add dora --key missing", "user add dora --quota no-size --password-stdin", "user add",
	"user passwd ben --password-stdin", "user passwd nobody-here --password-stdin",
	"user key ls ben", "user key ls nobody-here", "user key add anna KEY", "user key add anna missing",
	"user key rm anna no-such-key", "user rm carl", "user rm carl", "token create --role share",
	"share enable --config none --sftp-listen :22", "share enable --config none --tls-cert alone.pem",
	"serve accounts --tls-cert alone.pem",
}

// parityLines run in order on a site with three disks, and data in two copies.
var parityLines = []string{
	"pool set --parity 1 --dry-run", "pool set --parity 2 --dry-run", "pool set --parity 3", "pool set --parity 1 --copies 2",
	"pool enable --parity 1 --dry-run", "pool set --parity 1", "pool status --wait-idle", "pool status --json",
	"status --json", "snapshot create early", "snapshot ls --json",
	"pool set --copies 2 --dry-run", "pool set --copies 2",
}

// TestHouseholdCommands covers the exit codes and JSON fields of the commands for accounts, which came with release 0.4.
func TestHouseholdCommands(t *testing.T) {
	t.Parallel()
	checkBinary(t, "account-commands.txt", func(t *testing.T, binary string) []string {
		s := newSite(t, binary)
		s.found(harness.FreeAddress(t))
		s.addAccounts()
		return s.lineFacts(accountLines, strings.NewReplacer("KEY", keyFile(t)))
	})
}

// TestParityCommands does the same for parity.
func TestParityCommands(t *testing.T) {
	t.Parallel()
	checkBinary(t, "parity-commands.txt", func(t *testing.T, binary string) []string {
		s := newSite(t, binary)
		s.found(harness.FreeAddress(t), harness.FreeAddress(t), harness.FreeAddress(t))
		s.addMemberDisks(siteNodes...)
		s.waitDisks(3)
		s.run("pool enable --copies 2 --heal-after 1h")
		must(t, os.WriteFile(s.path("file"), filler, 0o644))
		s.run("cp file dfs:/file")
		s.run("pool status --wait-idle")
		return s.lineFacts(parityLines, strings.NewReplacer())
	})
}

const publicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl\n"

func keyFile(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key.pub")
	must(t, os.WriteFile(file, []byte(publicKey), 0o644))
	return file
}
