package encryption

import (
	"fmt"
	"path/filepath"
	"testing"

	"dfs/internal/auth/vault"
	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// The directories that cannot become a vault.
const (
	tmpfs    = "/mnt/tmpfs"
	oldExt4  = "/mnt/old"
	occupied = "/mnt/occupied"
)

// newBoxWithBadDisks makes a box that has those directories, and a good disk for its store.
func newBoxWithBadDisks(t *testing.T, network *harness.Network, name string) *box {
	t.Helper()
	b := newBox(t, network, name)
	b.plugNew(store, roomy.store)
	b.plugNew(occupied, roomy.store)
	b.Plug(t, harness.NewImage(t, roomy.store, "^encrypt"), oldExt4)
	b.run("mount --mkdir -t tmpfs -o size=1g,mode=755 disk "+tmpfs+" && echo mine >"+occupied+"/photo", "")
	return b
}

// refuseBadDisks gives each bad directory to a command, which must leave all of them as they are.
func (b *box) refuseBadDisks(command string) {
	b.t.Helper()
	const list = "find " + tmpfs + " " + oldExt4 + " " + occupied + " -printf '%p %U\\n' && cat " + occupied + "/photo"
	before := b.run(list, "")
	b.fails(command+" "+tmpfs, "not on ext4.*LUKS.*"+vault.AdmitFlag)
	b.fails(command+" "+oldExt4, `tune2fs -O encrypt /dev/loop\d+`)
	b.fails(command+" "+occupied, "photo|not empty")
	if b.run(list, "") != before {
		b.t.Fatalf("%s has changed a directory that it has refused", command)
	}
}

func TestDirectoriesThatCannotBeEncrypted(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	network := harness.NewNetwork(t, 1)
	a, b := newBoxWithBadDisks(t, network, "a"), newBoxWithBadDisks(t, network, "b")
	a.fails("dfs init --encrypt", "tune2fs.*add --data ")
	a.refuseBadDisks("dfs init --encrypt --allow-tmpfs --data")
	a.refuseBadDisks("dfs init --encrypt" + withStore + " --allow-tmpfs --disk")
	a.run("test ! -e /etc/dfs/dfs.yaml && dfs init --encrypt "+vault.AdmitFlag+withStore, "")
	a.awaitUnlocked(store) // the flag admits only what cannot be encrypted

	token := a.token("node") // for one use
	b.refuseBadDisks("dfs join " + token + " --allow-tmpfs --data")
	b.refuseBadDisks("dfs join " + token + withStore + " --allow-tmpfs --disk")
	b.run("dfs join "+token+" "+vault.AdmitFlag+" --data "+oldExt4, "node b votes")
	b.wantState(oldExt4, vault.Admitted)

	a.refuseBadDisks("dfs disk add --allow-tmpfs")
	a.run("dfs disk add --allow-tmpfs "+vault.AdmitFlag+" "+tmpfs, "")
	a.run("dfs encryption status", "(?s)not encrypted by dfs.*not encrypted by dfs")

	// The advice works, and the admitted member unlocks the other.
	a.run("umount "+oldExt4+" && tune2fs -O encrypt '"+string(a.Disks[oldExt4])+"'", "")
	a.Plug(t, a.Disks[oldExt4], oldExt4)
	a.run("dfs disk add "+oldExt4, "")
	cutPower(a, b)
	powerOn(a, b)
	a.awaitUnlocked(store)
	a.awaitUnlocked(oldExt4)

	a.moveStoreToLargerDevice()
	a.awaitUnlocked(store)
	a.run("dfs mkdir /moved", "")
}

// moveStoreToLargerDevice follows "Move a store" in docs/guides/encryption.md.
func (b *box) moveStoreToLargerDevice() {
	b.run("systemctl stop", "")
	old, larger := b.Unplug(b.t, store), harness.Image(filepath.Join(b.t.TempDir(), "image"))
	b.run(fmt.Sprintf("truncate -s 1200M '%s'", larger), "")
	b.run(fmt.Sprintf("dd if='%s' of='%s' bs=4M conv=fsync,notrunc,sparse && e2fsck -fp '%[2]s' && resize2fs '%[2]s'", old, larger), "")
	b.Plug(b.t, larger, store)
	b.wantState(store, vault.Locked)
	b.run("systemctl restart", "")
}
