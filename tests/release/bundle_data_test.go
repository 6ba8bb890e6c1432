package release

import (
	"bytes"
	"syscall"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
)

// loneStore is the archive's encrypted store, an ext4 in the file NAME.img.
const loneStore = "store-a"

// fillSecretBundle leaves an encrypted box whose owner has chosen the mode peers, and a mount's unsent file.
func (s *site) fillSecretBundle(address string) {
	s.t.Helper()
	s.keepOwnUnsentFiles()
	s.plugNew(loneStore)
	s.run("init --encrypt --no-start --config a --id a --listen " + address + " --data " + s.path(loneStore))
	s.startNodes(siteNodes[0])
	s.waitVoters(1)
	s.runWithInput("encryption set --passphrase --unlock peers", passphrase)
	s.run("autocheck --off") // or they would be due whenever the archive is opened
	s.leaveUnsentFile()
	smalldisk.Run(s.t, "fstrim", s.path(loneStore)) // free blocks become holes of the image
	must(s.t, syscall.Unmount(s.path(loneStore), 0))
}

// TestOpensReleasedSecretBundle rescues the file that a mount of release 0.9 has saved with encryption.
func TestOpensReleasedSecretBundle(t *testing.T) {
	machine.Need(t, machine.FUSE)
	machine.Need(t, machine.Encryption)
	t.Parallel()
	address := storedAddresses(t, secretBundleSite)[0]
	s := openSite(t, harness.Release09, "secret-bundle", func(s *site) { s.fillSecretBundle(address) })
	if bundle := s.read(s.glob("unsent/*.unsent")[0]); bytes.Contains(bundle, []byte("letter")) {
		t.Fatal("the archive's bundle is not encrypted")
	}
	s.keepOwnUnsentFiles()
	s.plug(loneStore)
	s.runWithInput("unlock "+loneStore, passphrase)
	s.startNodes(siteNodes[0])
	s.waitVoters(1)
	s.checkRescuedLetter(s.mount(siteNodes[0]))
	if mode := query[struct{ Mode string }](s, "encryption status").Mode; mode != "peers" {
		t.Errorf("the owner has chosen the mode peers, but it is %q", mode)
	}
	s.run("fsck")
}
