package encryption

import (
	"path/filepath"
	"regexp"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/tier"
)

const adopt = "dfs node adopt" + withStore

// newLoneSite makes the member a, and the storage node b.
func newLoneSite(t *testing.T) *site {
	s := &site{t: t, network: harness.NewNetwork(t, 1), sizes: roomy, files: t.TempDir()}
	s.a, s.b = s.newBox("a"), s.newBox("b")
	s.nodes = []*box{s.a}
	s.a.plugNew("/mnt/disk2", roomy.poolDisk)
	s.a.plugNew("/mnt/disk3", roomy.poolDisk)
	s.key = keyIn(t, s.a.run("dfs init --encrypt --disk /mnt/disk2 --disk /mnt/disk3"+withStore+withDisk, ""))
	s.b.run("dfs join"+withStore+" "+s.a.token("storage")+" && dfs disk add "+poolDisk, "")
	s.a.Await(t, "dfs disk ls", `(?s)( (ok|waiting) .*){4}`)
	former := s.newBox("c") // a pool across boxes begins with two members
	former.run("dfs join"+withStore+" "+s.a.token("node"), "votes")
	s.a.run("dfs pool enable --copies 2 && dfs node remove --force c", "")
	former.CutPower(t)
	s.write("small", randomBytes(1000))
	s.write("large", randomBytes(3<<20))
	s.awaitIdle()
	return s
}

// TestReinstalledLoneBox follows docs/guides/recovery.md. The new system has another name, address and id of the user dfs.
func TestReinstalledLoneBox(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newLoneSite(t)
	s.a.run(typed(passphrase)+"dfs encryption set --unlock manual", "")
	s.b.run("dfs login --config login "+s.a.token("mount"), "")
	s.a.CutPower(t)
	fresh := newBox(t, s.network, "fresh")
	s.nodes = []*box{fresh}
	fresh.run("sed -i '/^dfs:/d' /etc/passwd && echo dfs:x:64200:64200::/:/bin/false >>/etc/passwd", "")
	fresh.run("sync -f /var/lib", "") // the user must outlast the power cut
	fresh.fails(adopt, "holds no store.*mount")
	fresh.Plug(t, s.a.Disks[store], store)
	fresh.Plug(t, s.a.Disks[poolDisk], poolDisk)
	fresh.Plug(t, s.a.Disks["/mnt/disk2"], "/mnt/moved")

	fresh.fails("dfs init"+withStore, adopt)
	fresh.fails("dfs join --replace </dev/null"+withStore, adopt)
	fresh.fails(typed("not the passphrase")+adopt, "passphrase")
	fresh.run("mkdir /mnt/disk3", "")
	fresh.fails(typed(s.key)+adopt+" --disk /mnt/disk3", "none of this store's pool disks")
	fresh.fails("dfs node recover"+withStore, adopt)
	fresh.run(adopt+" --disk /mnt/moved", `(?s)disk3 is MISSING.*storage nodes.*mount@b.*node a is now at.*node a runs`)
	fresh.run("stat -c %U /mnt/disk3", "^root")
	fresh.run("cat /etc/systemd/system/dfs.service.d/disk-* | grep -c Paths=", "^3")

	fresh.Plug(t, s.a.Disks["/mnt/disk3"], "/mnt/disk3")
	fresh.run("dfs node adopt --disk /mnt/disk3", "(?s)keeps its keys.*disk3 is back")
	s.checkFiles(fresh) // the storage node is still shut out
	s.b.fails("dfs ls --config login -c "+fresh.Address+" /", "")
	s.b.run("dfs login --force --config login "+fresh.token("mount")+" && dfs ls --config login /", "large")
	s.b.run("systemctl stop && dfs join --force --id b"+withStore+" "+fresh.token("storage"), "")
	s.checkHealthy()
	fresh.run("dfs encryption status", "manual")
	fresh.run(typed(s.key)+"dfs unlock --check", `The recovery key is right\.`)

	fresh.CutPower(t)
	fresh.PowerOn(t)
	fresh.run(typed(passphrase)+"dfs unlock", "")
	s.checkHealthy()
	s.write("later", randomBytes(1<<20))
	fresh.run("dfs fsck", "")
}

// TestAdoptBesideOtherMembers takes the steps that the refusal names.
func TestAdoptBesideOtherMembers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := &site{t: t, network: harness.NewNetwork(t, 1), sizes: roomy, files: t.TempDir()}
	s.a, s.b = s.newBox("a"), s.newBox("b")
	s.nodes = []*box{s.a, s.b}
	s.key = keyIn(t, s.a.run("dfs init --encrypt"+withStore, ""))
	s.b.run("dfs join"+withStore+" "+s.a.token("node"), "votes")
	s.write("small", randomBytes(1000))

	const rejoin = "dfs join --id b" + withStore + " "
	s.b.reinstall()
	s.b.fails(typed(s.key)+adopt, `(?s)other members \(a\).*dfs join --replace --id b.*without --replace`)
	s.b.run("ls -A /etc/dfs", "^$")
	s.a.run("systemctl stop && dfs node recover --yes && systemctl restart", "")
	token := s.a.token("node")
	_, refusal, _ := s.b.Try(t, rejoin+token)
	s.b.run(regexp.MustCompile("mkdir .*").FindString(refusal)+" && "+rejoin+token, "votes")

	s.a.reinstall()
	s.b.reinstall()
	s.a.fails(typed(s.key)+adopt, "dfs node recover"+withStore) // an earlier recovery does not count
	s.a.run("dfs node recover --yes"+withStore, "dfs node adopt")
	s.a.run(adopt, "node a runs")
	s.checkFiles(s.a)
}

// TestAdoptUnlocksTheDisksToSeeAnOldStore also cuts the power twice, which must not pass for a rollback.
func TestAdoptUnlocksTheDisksToSeeAnOldStore(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := &site{t: t, network: harness.NewNetwork(t, 1), sizes: roomy, files: t.TempDir()}
	s.a = s.newBox("a")
	s.nodes = []*box{s.a}
	s.a.plugNew("/mnt/disk2", roomy.poolDisk)
	s.key = keyIn(t, s.a.run("dfs init --encrypt --disk /mnt/disk2"+withStore+withDisk, ""))
	s.a.Await(t, "dfs disk ls", `(?s)( ok .*){2}`)
	s.a.run("dfs pool enable --copies 2 --across disks --store-is-mirrored", "")
	s.write("older", randomBytes(1<<20))
	s.awaitIdle()
	s.a.CutPower(t)
	old := harness.Image(filepath.Join(t.TempDir(), "image"))
	smalldisk.Run(t, "cp", "--sparse=always", string(s.a.Disks[store]), string(old))
	s.a.PowerOn(t)
	s.a.run(typed(s.key)+"dfs unlock", "")
	s.checkHealthy()
	s.write("newer", randomBytes(20<<20))
	s.awaitIdle()

	s.a.reinstall()
	right := s.a.Unplug(t, store)
	s.a.Plug(t, old, store)
	s.a.fails(typed(s.key)+adopt, "(?s)older than its pool.*--accept-old-store")
	s.a.run("ls -A /etc/dfs", "^$")
	s.a.Unplug(t, store)
	s.a.Plug(t, right, store)
	s.a.run(typed(s.key)+adopt, "node a runs")
	s.checkHealthy()
	s.checkFiles(s.a)
}
