package encryption

import (
	"strings"
	"testing"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/vault"
	"dfs/internal/client/enrol"
	"dfs/tests/support/tier"
)

const passphrase = "five words that nobody guesses"

func TestWaysToUnlock(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newEncryptedSite(t, roomy)
	s.step("damaged wraps and secrets", s.damagedFiles)
	s.a.run("cp /etc/dfs/credentials/roster.json /var/lib/old-roster.json", "")
	s.step("a new recovery key", s.newRecoveryKey)
	s.step("a lone survivor with an old /etc/dfs", s.oldConfiguration)
	s.step("the recovery key without a cluster, and an older release", s.disksOnADesk)
	s.step("the manual mode", s.manualMode)
	s.step("new addresses in the manual mode", s.newAddressesInManualMode)
	s.step("back to peers", s.backToPeers)
	s.checkFiles(s.a)
}

// damagedFiles damages the secrets that a holds, the wraps of b for the other members, and those of c for the recovery key.
func (s *site) damagedFiles() {
	const damage = "printf damaged | dd conv=notrunc bs=1 seek=100 status=none of="
	s.a.run("systemctl stop && "+damage+"/etc/dfs/credentials/unlock.json && sync -f /var/lib", "")
	s.c.run("systemctl stop && rm "+store+"/wraps/recovery && sync -f "+store, "")
	s.c.run(damage+poolDisk+"/wraps/recovery && sync -f "+poolDisk, "")
	s.b.run("systemctl stop && cd "+store+"/wraps && for f in *; do [ $f = recovery ] || "+damage+"$f; done && sync -f .", "")
	cutPower(s.nodes...)
	powerOn(s.nodes...)
	s.a.awaitUnlocked(store)
	s.c.awaitUnlocked(store)
	stayLocked(s.b)
	s.b.run(typed(s.key)+"dfs unlock", "")
	s.checkHealthy()
	for _, dir := range []string{store, poolDisk} {
		s.c.Await(s.t, typed(s.key)+"dfs unlock --check "+dir+" && echo passed", "passed")
	}
	s.awaitNothingLeft()
	s.blackoutAfterRepairOf(s.a, s.b)
}

// awaitNothingLeft waits until status has no warning about encryption.
func (s *site) awaitNothingLeft() {
	s.t.Helper()
	s.nodes[0].Await(s.t, "dfs status --strict && echo passed", "passed")
}

func (s *site) newRecoveryKey() {
	old := s.key
	s.key = keyIn(s.t, s.b.run("dfs encryption set --new-recovery-key", ""))
	handwritten := strings.ToLower(s.key[:30]) + " \n " + s.key[30:50] + " " + s.key[50:]
	for _, b := range s.nodes {
		b.run(typed(handwritten)+"dfs unlock --check", "")
		b.fails(typed(old)+"dfs unlock --check", "not the recovery key")
		b.Await(s.t, typed(s.key)+"dfs unlock --check "+poolDisk+" && echo passed", "passed")
		b.fails(typed(old)+"dfs unlock --check "+poolDisk, "not the recovery key")
	}
}

// oldConfiguration needs a checkpoint that is older than the new recovery key.
func (s *site) oldConfiguration() {
	s.a.run("kill -STOP $(cat /run/dfs.pid)", "")
	s.a.expireCertificates()
	s.a.run("cp /var/lib/old-roster.json /etc/dfs/credentials/roster.json && sync -f /var/lib", "")
	cutPower(s.nodes...)
	s.a.PowerOn(s.t)
	stayLocked(s.a)
	s.a.fails("dfs status", "(?s)dfs unlock.*is locked")
	s.a.run(typed(s.key)+"dfs unlock", "")
	s.a.Await(s.t, "dfs encryption status", "a +store +encrypted, unlocked .*another recovery key")
	time.Sleep(unlockTime)
	if status := s.a.run("dfs encryption status", ""); strings.Contains(status, "cannot keep its wraps") {
		s.t.Fatal("without a leader, the member has offered the old key to its wrap")
	}
	s.a.run(typed(s.key)+"dfs unlock --check", "right for this store.*earlier date")
	powerOn(s.b, s.c)
	s.checkHealthy()
	s.awaitNothingLeft()
	s.a.run(typed(s.key)+"dfs unlock --check", "key is right\\.")
}

// expireCertificates gives a member the certificates that it would have had two years ago.
func (b *box) expireCertificates() {
	dir := b.Path("/etc/dfs/credentials")
	ca, err := pki.LoadCA(dir)
	must(b.t, err)
	for _, dir := range []string{dir, enrol.AdminDir(dir)} {
		creds, err := pki.LoadCredentials(dir)
		must(b.t, err)
		m := creds.Material()
		m.Certificate, err = ca.Issue(creds.Identity(), m.Key.Public(),
			pki.IssueOptions{Now: time.Now().AddDate(-2, 0, 0), Voucher: pki.VoucherOf(m.Certificate)})
		must(b.t, err)
		must(b.t, creds.Replace(m))
	}
}

// disksOnADesk takes the disks of a to a machine that has no configuration, and reaches no member.
func (s *site) disksOnADesk() {
	cutPower(s.nodes...)
	desk := newBox(s.t, s.network, "desk")
	for dir, image := range s.a.Disks {
		desk.Plug(s.t, image, dir)
	}
	for dir := range s.a.Disks {
		desk.run(typed(s.key)+"dfs unlock --check "+dir, "")
		desk.wantState(dir, vault.Locked)
		desk.run(typed(s.key)+"dfs unlock "+dir, "")
	}
	desk.run("cd "+store+"/encrypted && cat node.json "+poolDisk+"/encrypted/label.json", `"a"`)
	desk.CutPower(s.t)
	powerOn(s.nodes...)
	s.checkHealthy()
}

// manualMode changes the mode while c is off.
func (s *site) manualMode() {
	s.c.CutPower(s.t)
	s.a.fails(typed("too short")+"dfs encryption set --unlock manual", "at least 12 characters")
	s.a.run(typed(passphrase)+"dfs encryption set --unlock manual", "have followed: c ")
	cutPower(s.a, s.b)
	powerOn(s.a, s.b)
	stayLocked(s.a, s.b)

	foreign, _, err := vault.NewRecoveryKey()
	must(s.t, err)
	s.a.fails(typed(passphrase+"s")+"dfs unlock", "passphrase is wrong")
	s.a.fails(typed(foreign)+"dfs unlock", "another cluster")
	s.a.fails("dfs unlock </dev/null", "nothing was typed")
	s.a.wantState(store, vault.Locked)
	s.a.run(typed(passphrase)+"dfs unlock", "")
	s.c.PowerOn(s.t)
	s.checkHealthy()

	s.awaitNothingLeft()
	cutPower(s.nodes...)
	powerOn(s.nodes...)
	stayLocked(s.nodes...)
	s.c.run(typed(passphrase)+"dfs unlock", "")
	s.checkHealthy()
}

func (s *site) newAddressesInManualMode() {
	s.bootAtNewAddresses()
	s.b.fails("dfs status", "(?s)run dfs unlock.*dfs node move "+s.b.Address+".*1 of 3 nodes")
	s.b.run(typed(s.key)+"dfs unlock", "")
	s.moveAll(s.b)
	s.checkHealthy()
}

func (s *site) backToPeers() {
	s.b.run("dfs encryption set --unlock peers", "")
	s.blackoutAfterRepairOf(s.b, s.c)
}
