package encryption

import (
	"path/filepath"
	"testing"

	"dfs/internal/auth/vault"
	"dfs/tests/harness"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/tier"
)

const (
	// standbyDisk is the only pool disk with room for a standby.
	standbyDisk     = "/mnt/disk2"
	withStandbyDisk = " --disk " + standbyDisk
)

// newStandbySite makes one encrypted box with a passphrase, whose standby has all files.
func newStandbySite(t *testing.T) *site {
	s := &site{t: t, network: harness.NewNetwork(t, 1), sizes: roomy, files: t.TempDir()}
	s.a = s.newBox("a")
	s.nodes = []*box{s.a}
	s.a.plugNew(standbyDisk, "2G")
	s.key = keyIn(t, s.a.run("dfs init --encrypt"+withStore+withDisk, ""))
	s.a.Await(t, "dfs disk ls", " ok ")
	s.a.run("dfs disk add "+standbyDisk, "")
	s.a.Await(t, "dfs disk ls", `(?s)( ok .*){2}`)
	s.a.run("dfs pool enable --copies 2 --across disks", "")
	s.a.run(typed(passphrase)+"dfs encryption set --passphrase", "")
	s.write("small", randomBytes(1000))
	s.write("large", randomBytes(3<<20))
	s.awaitIdle()
	s.syncStandby("last")
	return s
}

// syncStandby writes a small file. It returns when the standby's disk has that, and the wrap for the passphrase.
func (s *site) syncStandby(name string) {
	s.t.Helper()
	last := "the text of the file " + name
	s.write(name, []byte(last))
	s.a.Await(s.t, "cd "+standbyDisk+" && ls wraps/passphrase && grep -rq '"+last+"' encrypted/standby-? && sync -f . && echo synced",
		"synced")
}

// replaceSSD cuts the power, and boots with an empty disk in place of the store's.
func (b *box) replaceSSD(features string) {
	b.t.Helper()
	b.CutPower(b.t)
	b.Disks[store] = harness.NewImage(b.t, roomy.store, features)
	b.PowerOn(b.t)
}

// checkUnlocksWith reboots the box.
func (s *site) checkUnlocksWith(secret string) {
	s.t.Helper()
	s.a.CutPower(s.t)
	s.a.PowerOn(s.t)
	s.a.run(typed(secret)+"dfs unlock", "The store is unlocked")
	s.checkHealthy()
}

// TestDeadSSDWithOnlyThePassphrase keeps /etc. Its first attempt fails amid the copy, and then the power does.
func TestDeadSSDWithOnlyThePassphrase(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newStandbySite(t)
	a := s.a
	a.run("dfs login --config /var/lib/login "+a.token("mount")+" && sync -f /var/lib", "")
	s.syncStandby("after-login")
	a.replaceSSD("encrypt")
	a.Await(t, "tail -n 1 /var/log/node.log", "is the data disk mounted.*dfs node adopt")

	ssd := a.Unplug(t, store)
	a.run("echo 'LABEL=ssd "+store+" ext4 defaults' >/etc/fstab", "")
	a.fails(typed(passphrase)+adopt+withStandbyDisk, "is not mounted, and nothing was changed.*mount "+store)
	a.Plug(t, ssd, store)
	a.fails(typed(passphrase)+adopt, "(?s)disk1 has no passphrase.*give each pool disk with --disk")
	a.fails(typed("not the passphrase")+adopt+withStandbyDisk, "disk2 stays locked: the passphrase is wrong")
	a.fails(adopt+withStandbyDisk+" </dev/null", "need their passphrase or recovery key")
	a.run("ls -A "+store, `^lost\+found\s*$`)

	const obstacle = "cd " + standbyDisk + "/encrypted/standby-*/raft && "
	a.run(typed(passphrase)+"dfs unlock "+standbyDisk+" && "+obstacle+"mkfifo pipe && sync -f .", "")
	a.fails(adopt+withStandbyDisk+" </dev/null", "(?s)neither a file.*repeat this command")
	a.CutPower(t)
	a.PowerOn(t)
	a.Await(t, "tail -n 1 /var/log/node.log", "unfinished copy of a standby.*dfs node adopt")
	a.run(typed(passphrase)+"dfs unlock "+standbyDisk+" && "+obstacle+"rm pipe && sync -f .", "")
	a.Plug(t, a.Unplug(t, standbyDisk), standbyDisk) // locks it

	a.run(typed(passphrase)+"dfs node adopt"+withStandbyDisk,
		"(?s)from a standby.*last written.*disk1 is back.*keeps its keys.*mount any others again.*node a runs.*frees space again")
	a.run("find "+store+" "+standbyDisk+" -name lost+found -prune -o ! -user dfs -print", "^$")
	a.run("dfs ls --config /var/lib/login /", "large")
	s.checkUnlocksWith(s.key)
	s.checkUnlocksWith(passphrase)
	s.checkFiles(a)
}

// TestDeadSSDWithOnlyTheRecoveryKey also loses /etc, and kills the first attempt.
func TestDeadSSDWithOnlyTheRecoveryKey(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newStandbySite(t)
	a := s.a
	a.replaceSSD("encrypt")
	a.reinstall()
	a.Plug(t, a.Unplug(t, poolDisk), "/mnt/moved")
	const disks = " --disk /mnt/moved" + withStandbyDisk

	a.run(typed(s.key)+adopt+disks+" --no-start & "+
		"until [ -e "+store+"/node.json ]; do kill -0 $! || exit; done; kill -9 $!; wait", "")
	a.CutPower(t)
	a.PowerOn(t)
	a.run(typed(s.key)+adopt+disks, "(?s)moved is back.*old system disk.*node a runs")
	a.run("dfs fsck", "")
	s.checkUnlocksWith(passphrase)
	s.checkUnlocksWith(s.key)
	s.checkFiles(a)
}

func TestNewSSDThatCannotBeEncrypted(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newStandbySite(t)
	a := s.a
	a.replaceSSD("^encrypt")
	a.reinstall()
	a.fails(typed(s.key)+adopt+withStandbyDisk, "(?s)nothing was changed.*tune2fs.*"+vault.AdmitFlag)
	a.run("find "+store+" /etc/dfs -mindepth 1 ! -name lost+found", "^$")
	a.run(adopt+withStandbyDisk+" "+vault.AdmitFlag, "(?s)each job\n.*node a runs.*frees space again")
	a.wantState(store, vault.Admitted)
	s.checkFiles(a)
}

func TestARolledBackStoreIsReplacedByOneCommand(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newStandbySite(t)
	a := s.a
	a.CutPower(t)
	old := harness.Image(filepath.Join(t.TempDir(), "image"))
	smalldisk.Run(t, "cp", "--sparse=always", string(a.Disks[store]), string(old))
	a.PowerOn(t)
	a.run(typed(passphrase)+"dfs unlock", "")
	s.checkHealthy()
	s.syncStandby("newer")
	a.CutPower(t)
	a.Disks[store] = old
	a.PowerOn(t)
	a.run(typed(passphrase)+"dfs unlock", "")
	a.Await(t, "dfs status", "run: dfs node adopt --data "+store+" --disk")

	a.run(`$(dfs status | grep -o 'dfs node adopt .*') </dev/null`, "(?s)from a standby.*older store.*node a runs.*frees space again")
	a.run("ls "+store+"/aside-1/wraps", "recovery")
	s.checkUnlocksWith(passphrase)
	s.checkFiles(a)
}
