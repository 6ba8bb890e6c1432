package encryption

import (
	"testing"

	"dfs/internal/auth/vault"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

func newLoneBox(t *testing.T) *site {
	s := &site{t: t, network: harness.NewNetwork(t, 1), sizes: roomy, files: t.TempDir()}
	s.a = s.newBox("a")
	s.a.run("dfs init --encrypt"+withStore+" && dfs status --wait-healthy", "")
	return s
}

func TestPassphraseGuardsTwoBoxes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newLoneBox(t)
	a, b := s.a, s.newBox("b")
	a.Unplug(t, poolDisk)
	b.Unplug(t, poolDisk)
	a.run(typed(passphrase)+"dfs encryption set --passphrase", "")
	b.run(typed(a.token("node"))+"dfs join"+withStore, "node b votes")

	cutPower(b)
	powerOn(b)
	b.awaitUnlocked(store)

	cutPower(a, b)
	powerOn(a, b)
	stayLocked(a, b)
	b.run(typed(passphrase)+"dfs unlock", "")
	a.awaitUnlocked(store)
	b.wantState(store, vault.Unlocked)
}

func TestEndedMountLeavesNothingReadable(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.FUSE)
	t.Parallel()
	a := newLoneBox(t).a
	const (
		state = "export DFS_UNSENT_DIR=/var/lib/unsent; "
		mount = state + "mkdir -p /mnt/dfs && dfs mount --log /var/log/mount.log /mnt/dfs"
		node  = " $(cat /run/dfs.pid)"
	)
	a.run(mount+" && echo first >/mnt/dfs/hidden-name && sync /mnt/dfs", "")
	a.run("kill -STOP"+node+" && echo hidden-text >>/mnt/dfs/hidden-name; dfs umount --force /mnt/dfs >/var/log/umount.log 2>&1; true", "")
	a.Await(t, "cat /var/log/mount.log", "are saved in /var/lib/unsent")
	a.run("ls /var/lib/unsent/*.unsent && ! grep -r hidden- /var/lib/unsent /var/log", "")

	a.run("kill -CONT"+node, "")
	a.run(state+"dfs doctor || true", "unsent changes to 1 file of cluster")
	a.run(mount, "")
	a.Await(t, "grep -rh hidden-text /mnt/dfs", "hidden-text")
	a.Await(t, "ls /var/lib/unsent | wc -l", "^0")
	a.run("! grep -r hidden- /var/log", "")
}
