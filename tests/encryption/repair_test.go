package encryption

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/internal/auth/vault"
	"dfs/tests/harness"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/tier"
)

// TestRepairsOfDisks follows docs/guides/recovery.md and disks.md on a cluster that is nearly full.
func TestRepairsOfDisks(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newEncryptedSite(t, sizes{store: "80M", poolDisk: "32M"})
	s.step("filling", s.fill)
	s.step("a new store disk", s.newStoreDisk)
	s.step("a reinstalled box", s.reinstalledBox)
	s.step("a replaced pool disk", s.replacedPoolDisk)
	s.step("pool disks that change boxes, one of them as a copy", s.swappedPoolDisks)
	s.step("a pool disk that moves to a storage node", s.storageNode)
	s.checkFiles(s.a)
	s.a.run("dfs scrub && dfs fsck && dfs compare", "identical")
}

func (s *site) fill() {
	s.a.run("dfs mkdir /kept && dfs pool keep /kept", "")
	s.a.run("head -c 32M /dev/urandom | dfs write /kept/filler", "")
	s.write("filler", randomBytes(42<<20))
	s.awaitIdle()
	s.a.Await(s.t, "dfs status", "is filling up")
}

func (s *site) newStoreDisk() {
	s.a.run("systemctl stop", "")
	s.a.Unplug(s.t, store)
	s.a.plugNew(store, s.sizes.store)
	s.a.run("dfs join --replace", "node a votes")
	s.blackoutAfterRepairOf(s.a, s.b)
}

func (s *site) reinstalledBox() {
	token := s.a.token("node")
	s.c.reinstall()
	s.c.fails("dfs join --replace"+withStore+" "+token, "last copy of the data.*move the contents aside")
	s.c.wantState(store, vault.Locked)
	s.c.run("rm -r "+store+"/*", "")
	s.c.run("dfs join --replace"+withStore+" "+token, "(?s)node c votes.*"+poolDisk+" is back")
	s.blackoutAfterRepairOf(s.c, s.b)
}

func (s *site) replacedPoolDisk() {
	s.b.run("systemctl stop", "")
	s.b.Unplug(s.t, poolDisk)
	s.b.plugNew(poolDisk, s.sizes.poolDisk)
	s.b.run("systemctl restart", "")
	s.a.Await(s.t, "dfs disk ls", " b +missing ")
	s.b.wantState(poolDisk, vault.Plain)
	s.b.run("dfs disk forget b:"+poolDisk+" && dfs disk add "+poolDisk, "")
	s.blackout()
}

func (s *site) swappedPoolDisks() {
	cutPower(s.a, s.b)
	clone := harness.Image(filepath.Join(s.t.TempDir(), "image"))
	smalldisk.Run(s.t, "cp", "--sparse=always", string(s.b.Disks[poolDisk]), string(clone))
	s.a.Disks[poolDisk], s.b.Disks[poolDisk] = clone, s.a.Disks[poolDisk]
	powerOn(s.a, s.b)
	s.a.Await(s.t, "dfs disk ls", "(?s)(instead of disk.*){2}")
	s.a.run("dfs disk add "+poolDisk, "keeps its data")
	s.b.run("dfs disk add "+poolDisk, "keeps its data")
	s.blackout()
}

func (s *site) storageNode() {
	shelf := newBox(s.t, s.network, "shelf")
	shelf.run("dfs join "+s.a.token("storage"), "")
	s.nodes = append(s.nodes, shelf)
	s.c.run("systemctl stop", "")
	shelf.Plug(s.t, s.c.Unplug(s.t, poolDisk), poolDisk)
	s.c.run("systemctl restart", "")
	s.a.Await(s.t, "dfs disk ls", " c +missing ") // until then, the leader takes the disk for a clone
	shelf.run("dfs disk add "+poolDisk, "keeps its data")
	s.blackout()

	shelf.reinstall()
	s.a.Await(s.t, "dfs disk ls", " shelf +offline ")
	shelf.run("dfs join --replace"+withDisk+" "+s.a.token("storage"), "")
	s.blackout()
}

// TestRepairsOfMembers follows docs/guides/recovery.md and security.md.
func TestRepairsOfMembers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newEncryptedSite(t, roomy)
	s.step("a new CA while a member is off", s.newCA)
	s.step("a new address for one member", s.oneNewAddress)
	s.step("new addresses for all, while they are locked", s.allNewAddresses)
	s.step("a replaced member stays locked", s.replacedMember)
	s.step("a lost majority", s.lostMajority)
	s.step("a backup and a restore", s.restore)
}

func (s *site) newCA() {
	s.c.CutPower(s.t)
	s.a.run("dfs cert rotate-ca", "")
	cutPower(s.a, s.b)
	powerOn(s.c, s.a)
	s.c.awaitUnlocked(store)
	s.a.awaitUnlocked(store)
	s.b.PowerOn(s.t)
	s.checkHealthy()
}

// renumber moves a box to the subnet 10.77.N.0. The network routes by the last byte of an address.
func (b *box) renumber(subnet int) {
	b.t.Helper()
	old := b.Address
	b.Address = fmt.Sprintf("10.77.%d%s", subnet, old[strings.LastIndex(old, "."):])
	b.run(fmt.Sprintf("ip address flush dev dfs0 && ip address add %s/16 dev dfs0 && "+
		"sed -i 's/%s/%[1]s/' /etc/dfs/dfs.yaml && sync -f /var/lib", b.Address, old), "")
}

func (s *site) oneNewAddress() {
	for _, b := range []*box{s.a, s.c} {
		b.run("ip route add 10.77.0.0/16 dev dfs0", "")
	}
	s.b.renumber(1)
	s.b.CutPower(s.t)
	s.b.PowerOn(s.t)
	s.b.awaitUnlocked(store)
	s.b.run("dfs node move", "node b is now at "+s.b.Address)
	s.blackoutAfterRepairOf(s.b, s.c)
}

// bootAtNewAddresses leaves the members locked, and without a way to find each other.
func (s *site) bootAtNewAddresses() {
	for _, b := range s.nodes {
		b.renumber(2)
	}
	cutPower(s.nodes...)
	powerOn(s.nodes...)
	stayLocked(s.nodes...)
}

func (s *site) moveAll(on *box) {
	on.run("dfs node move "+s.a.Address+","+s.b.Address+","+s.c.Address, "(?s)(is now at.*){3}")
	s.awaitStoredAddresses()
}

// awaitStoredAddresses waits for the moment after a move from which locked members can find each other. A power cut
// before it makes the operator repeat dfs node move.
func (s *site) awaitStoredAddresses() {
	for _, b := range s.nodes {
		for _, other := range s.nodes {
			b.Await(s.t, "cat /etc/dfs/credentials/members && sync -f /var/lib", regexp.QuoteMeta(other.Address))
		}
	}
}

func (s *site) allNewAddresses() {
	s.bootAtNewAddresses()
	s.moveAll(s.a)
	s.blackoutAfterRepairOf(s.c, s.a)
}

// addMember joins a new box, which has a route to all subnets.
func (s *site) addMember(name, flags string) *box {
	s.t.Helper()
	b := s.newBox(name)
	b.run("ip route add 10.77.0.0/16 dev dfs0", "")
	b.run("dfs join"+withStore+flags+" "+s.nodes[0].token("node"), "node "+name+" votes")
	s.nodes = append(s.nodes, b)
	return b
}

func (s *site) replacedMember() {
	d := s.addMember("d", withDisk)
	s.a.run("dfs node remove c", "node c is removed")
	s.nodes = slices.DeleteFunc(s.nodes, func(b *box) bool { return b == s.c })
	s.c.CutPower(s.t)
	s.blackoutAfterRepairOf(d, s.b)
	s.c.PowerOn(s.t)
	stayLocked(s.c)
	s.c.CutPower(s.t)
}

// The pool disks of the lost members survive.
func (s *site) lostMajority() {
	cutPower(s.nodes...)
	lost := s.nodes[1:]
	s.nodes = []*box{s.a}
	s.a.PowerOn(s.t)
	s.a.run("systemctl stop", "")
	s.a.fails("dfs node recover --yes", "locked.*dfs unlock")
	s.a.run(typed(s.key)+"dfs unlock", "")
	s.a.run("dfs node recover --yes && systemctl restart", "one member of the new cluster")

	for _, old := range lost {
		b := s.addMember("new-"+old.Name, "")
		b.Unplug(s.t, poolDisk)
		b.Plug(s.t, old.Disks[poolDisk], poolDisk)
		b.Await(s.t, "dfs disk add "+poolDisk, "keeps its data") // a new leader first waits for the disk's old node
	}
	s.a.run("dfs fsck", "")
	s.blackoutAfterRepairOf(s.a, s.nodes[1])
}

// A restore must keep the keys that the new cluster has for its pool disks.
func (s *site) restore() {
	inBackupDir := "cd '" + s.t.TempDir() + "' && "
	s.a.run(inBackupDir+"dfs backup init --recipient $(dfs backup keygen key) ./repository && dfs backup ./repository", "")
	cutPower(s.nodes...)
	fresh := newSite(s.t, s.sizes)
	fresh.files = s.files
	fresh.found("--encrypt", withStore+withDisk)
	fresh.enablePool()
	fresh.a.run(inBackupDir+"dfs restore --identity key ./repository && dfs pool status", "MiB as 2 data")
	fresh.blackout()
	fresh.checkFiles(fresh.a)
}

// TestAllConfigurationsLost gives old stores and disks a new configuration with a new recovery key.
func TestAllConfigurationsLost(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newEncryptedSite(t, roomy)
	for _, b := range s.nodes {
		b.reinstall()
	}
	s.a.run(typed(s.key)+"dfs unlock "+store, "")
	s.a.run("dfs node recover --yes"+withStore, "one member of the new cluster")
	key := keyIn(t, s.a.run("dfs init --encrypt --allow-unencrypted --no-start --id a --data /var/lib/empty", ""))
	s.a.run("sed -i 's|/var/lib/empty|"+store+"|' /etc/dfs/dfs.yaml && dfs join --replace", "node a votes")
	for _, b := range []*box{s.b, s.c} {
		b.run("rm -r "+store+"/* && dfs join"+withStore+" "+s.a.token("node"), "votes")
		b.Await(t, "dfs disk add "+poolDisk, "keeps its data|is a disk of this node already")
	}
	s.a.run("dfs fsck", "")
	s.blackoutAfterRepairOf(s.a, s.b)
	for _, b := range s.nodes {
		for dir := range b.Disks {
			b.Await(t, typed(key)+"dfs unlock --check "+dir, "key is right")
		}
	}
	s.step("wraps from a clock that ran ahead", s.wrapsAheadOfTheClock)
	s.checkFiles(s.a)
}

// wrapsAheadOfTheClock gives a store and a pool disk dates that the roster lacks, as after dfs init with a slow clock.
func (s *site) wrapsAheadOfTheClock() {
	for i, dir := range []string{store, poolDisk} {
		v := vault.At(s.b.Path(dir))
		ahead := vault.Recipient{Public: v.RecipientOf(vault.RecoveryWrap), Made: time.Now().AddDate(i+1, 0, 0).UnixNano()}
		_, err := v.Advance(vault.RecoveryWrap, vault.Successor{Recipient: ahead})
		must(s.t, err)
		s.b.run("systemctl restart", "")
		s.checkHealthy()
		key := keyIn(s.t, s.a.run("dfs encryption set --new-recovery-key", ""))
		s.b.Await(s.t, typed(key)+"dfs unlock --check "+dir, "key is right")
	}
}
