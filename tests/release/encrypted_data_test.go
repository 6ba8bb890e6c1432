package release

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"dfs/internal/auth/vault"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/tier"
)

// encryptedSiteDir is where the encrypted archive was made. It cannot move, because the paths of the pool disks are
// among the encrypted data.
const encryptedSiteDir = "/tmp/dfs-test-site-0.5"

var encryptedArchive = filepath.Join("testdata", harness.Release05.Version, "encrypted.tar.xz")

// encryptedMembers are the fewest that can unlock each other.
var encryptedMembers = siteNodes[:2]

// encryptedDirs are the members' stores and pool disks. Each is an ext4 in the file NAME.img.
var encryptedDirs = []string{"store-a", "store-b", "disk-a", "disk-b"}

// encryptedFiles has the sizes of a file in the store and of one in the pool. They are small, because ciphertext does
// not compress.
var encryptedFiles = map[string]int{"stored": 1000, "pooled": 70_000}

const (
	recoveryKeyFile = "recovery.key"
	passphrase      = "five random words or more"
)

var recoveryKeyForm = regexp.MustCompile(`AGE-SECRET-KEY-1\w+`)

// plugNew mounts an empty ext4 that can encrypt. It has no journal, which would only enlarge an archive.
func (s *site) plugNew(name string) {
	s.t.Helper()
	smalldisk.Run(s.t, "mkfs.ext4", "-q", "-b", "4096", "-N", "512", "-O", "encrypt,^has_journal", s.path(name+".img"), "256M")
	must(s.t, os.Mkdir(s.path(name), 0o700))
	s.plug(name)
}

func (s *site) plug(name string) {
	s.t.Helper()
	smalldisk.Run(s.t, "mount", "-o", "loop", s.path(name+".img"), s.path(name))
	s.t.Cleanup(func() { _ = syscall.Unmount(s.path(name), syscall.MNT_DETACH) }) // fails if the test has unmounted
}

// foundEncrypted makes the encryptedMembers with a pool, and keeps their recovery key.
func (s *site) foundEncrypted(addresses []string) {
	s.t.Helper()
	for _, name := range encryptedDirs {
		s.plugNew(name)
	}
	flags := func(i int) string {
		name := encryptedMembers[i]
		return fmt.Sprintf(" --no-start --config %s --id %[1]s --listen %s --data %s --disk %s",
			name, addresses[i], s.path("store-"+name), s.path("disk-"+name))
	}
	key := recoveryKeyForm.FindString(s.run("init --encrypt" + flags(0)))
	must(s.t, os.WriteFile(s.path(recoveryKeyFile), []byte(key), 0o600))
	s.startNodes(encryptedMembers[0])
	s.waitVoters(1)
	s.run("join " + s.run("token create --role node") + flags(1))
	s.startNodes(encryptedMembers[1])
	s.waitVoters(2)
	s.waitDisks(2)
	s.run("pool enable --copies 2 --heal-after 1h")
}

// runWithInput gives a key or a passphrase to a command.
func (s *site) runWithInput(line, input string) {
	s.t.Helper()
	_, err := s.tryWithInput(line, input)
	must(s.t, err)
}

// waitKeysSettled waits until each member has all its wraps, and can be unlocked by the other.
func (s *site) waitKeysSettled() {
	s.t.Helper()
	s.poll("dfs encryption status to have no warning", func() bool {
		type warning struct{ Kind string }
		warnings := query[struct{ Warnings []warning }](s, "encryption status").Warnings
		return len(warnings) == 0 || len(warnings) == 1 && warnings[0].Kind == bypassWarning
	})
}

func recordEncryptedSite(t *testing.T, addresses []string) {
	t.Helper()
	s := newSiteIn(t, encryptedSiteDir, longLivedRelease(t, harness.Release05, "internal/auth/pki/ca.go"))
	s.foundEncrypted(addresses)
	s.runWithInput("encryption set --passphrase", passphrase)
	for name, size := range encryptedFiles {
		s.runWithInput("write /"+name, string(pattern(name, size)))
	}
	s.poll("the file to reach the pool", func() bool {
		p := query[report.Pool](s, "pool status")
		return p.Idle && p.UsedBytes >= uint64(encryptedFiles["pooled"])
	})
	s.waitKeysSettled()
	for _, p := range s.processes {
		p.Stop()
	}
	for _, name := range encryptedDirs {
		smalldisk.Run(t, "fstrim", s.path(name)) // free blocks become holes of the image
		must(t, syscall.Unmount(s.path(name), 0))
	}
	pack(t, encryptedArchive, s.dir, ".")
}

// openEncryptedSite unpacks the archive for this build. All stores and pool disks are locked, as after a boot.
func openEncryptedSite(t *testing.T) *site {
	t.Helper()
	s := newSiteIn(t, encryptedSiteDir, harness.Binary(t))
	unpack(t, encryptedArchive, s.dir)
	for _, name := range encryptedDirs {
		s.plug(name)
	}
	s.checkAllAre(vault.Locked)
	return s
}

func (s *site) checkAllAre(want vault.State) {
	s.t.Helper()
	for _, name := range encryptedDirs {
		if state, err := vault.At(s.path(name)).State(); state != want {
			s.t.Fatalf("%s is %q (%v), want %s", name, state, err, want)
		}
	}
}

// checkEncryptedData waits for the members that the caller has started, and reads through each.
func (s *site) checkEncryptedData() {
	s.t.Helper()
	s.waitVoters(2) // release 0.9 calls two members degraded
	s.waitDisks(2)
	s.checkAllAre(vault.Unlocked)
	for _, member := range encryptedMembers {
		for name, size := range encryptedFiles {
			got, err := s.try("read --config " + member + " /" + name)
			if got != string(pattern(name, size)) {
				s.t.Errorf("%s has other contents on %s: %d bytes (%v)", name, member, len(got), err)
			}
		}
	}
	s.checkShardsAreWhole(2)
}

// TestOpensReleasedEncryption opens the encrypted stores and pool disks of release 0.5 in each way. Each way gets the
// archive anew, because a running node would replace a wrap that this build cannot read.
func TestOpensReleasedEncryption(t *testing.T) {
	machine.Need(t, machine.Encryption)
	t.Parallel()
	harness.InOwnTmp(t, func(t *testing.T) {
		addresses := storedAddresses(t, encryptedSite)
		if recording(encryptedArchive) {
			recordEncryptedSite(t, addresses)
		}
		t.Run("stored keys", checkStoredKeys)
		t.Run("typed keys", checkTypedKeys)
	}, "-record="+*record)
}

// checkStoredKeys has the members unlock each other, and the leader the pool disks.
func checkStoredKeys(t *testing.T) {
	s := openEncryptedSite(t)
	s.startNodes(encryptedMembers...)
	s.checkEncryptedData()
	checkLongLived(t, s)
	s.poll("the warning that the members bypass the passphrase", func() bool {
		return strings.Contains(s.run("encryption status --json"), bypassWarning)
	})
	s.runWithInput("encryption set --unlock manual", passphrase)
	if status := s.run("encryption status --json"); strings.Contains(status, bypassWarning) || !strings.Contains(status, `"manual"`) {
		t.Errorf("after the advised command: %s", status)
	}
	s.waitKeysSettled()
	s.runWithInput("unlock --check", string(s.read(recoveryKeyFile)))
}

// checkTypedKeys unlocks everything before a node runs.
func checkTypedKeys(t *testing.T) {
	s := openEncryptedSite(t)
	s.runWithInput("unlock --check", passphrase)
	for _, name := range encryptedDirs {
		s.runWithInput("unlock "+name, string(s.read(recoveryKeyFile)))
	}
	s.checkAllAre(vault.Unlocked)
	s.startNodes(encryptedMembers...)
	s.checkEncryptedData()
}

// TestMixedUnlock is a power cut in the middle of an upgrade: a member of each build has to unlock the other.
func TestMixedUnlock(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Encryption)
	t.Parallel()
	release := promised.Binary(t) // its build needs the checkout, which may lie in /tmp
	harness.InOwnTmp(t, func(t *testing.T) {
		storedAddresses(t, encryptedSite)
		s := openEncryptedSite(t)
		s.startNodes(encryptedMembers[0])
		s.binary = release
		s.startNodes(encryptedMembers[1])
		s.checkEncryptedData()
		s.waitKeysSettled()
		for range 3 { // each build leads, and follows a key of the other
			s.replaceRecoveryKey()
			s.run("node stepdown")
		}
	})
}

// replaceRecoveryKey waits until the new key opens each store and pool disk.
func (s *site) replaceRecoveryKey() {
	s.t.Helper()
	key := recoveryKeyForm.FindString(s.run("encryption set --new-recovery-key"))
	for _, name := range encryptedDirs {
		s.poll("the new recovery key to open "+name, func() bool {
			_, err := s.tryWithInput("unlock --check "+name, key)
			return err == nil
		})
	}
}

// bypassWarning stays until the owner of an upgraded cluster chooses a mode.
const bypassWarning = "passphrase_bypassed"
