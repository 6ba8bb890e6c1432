package setup

import (
	"strings"
	"testing"

	"dfs/admin/protection"
	"dfs/tests/support/tier"
)

const (
	passphrase = "five random words make one"
	keyForm    = `AGE-SECRET-KEY-1[0-9A-Z]{58}`
)

// TestFromSpareDisksToProtectedFiles sets up one box at a terminal, and another with --yes.
func TestFromSpareDisksToProtectedFiles(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	t.Run("at a terminal", setUpAtTerminal)
	t.Run("with --yes", setUpWithYes)
}

func setUpAtTerminal(t *testing.T) {
	t.Parallel()
	b := newLoneBox(t)
	b.plug("/mnt/ssd", ssd)
	for _, dir := range []string{"/mnt/disk1", "/mnt/old films", "/mnt/spare"} {
		b.plug(dir, hardDisk)
	}
	b.run("echo a film >'/mnt/old films/film'", "")
	hook := b.newWebhook()

	s := b.onTerminal(sudo + "dfs setup")
	s.proposes("gets the store", "/mnt/ssd")
	s.types("99\r")
	s.answers(`type numbers of the list(?s:.*)gets the store\?`, "")
	s.proposes("join the pool", "/mnt/disk1", "/mnt/old films", "/mnt/spare")
	s.types(s.numberOf("/mnt/disk1") + ", " + s.numberOf("/mnt/old films") + "\r")
	s.answers(`Encrypt the disks\?`, "Y")
	s.answers(`Where should backups go\?`, "/mnt/spare/my backups")
	s.answers(`Whom should dfs tell\?`, hook.url)
	s.shows(`pool disk /mnt/old films/\.dfs-pool(?s:.*)The pool will hold(?s:.*)NOT protected`)
	s.answers(`Carry out this plan\?`, "yes ")
	recoveryKey := s.shows(keyForm)
	s.answers("Type yes when", "")
	s.answers("waits for your yes(?s:.*)Type yes when", "YES")
	s.answersHidden(`\n.*assphrase.*: `, passphrase)
	s.answersHidden(`\S.*: `, passphrase)
	backupKey := s.shows(keyForm)
	s.answers("Type yes when", "y")
	s.ends(0)
	if strings.Contains(s.screen(), passphrase) {
		t.Error("the screen shows the passphrase")
	}

	wantPromiseKept(t, s.screen())
	b.wantComplete(hook)
	b.run("cat '/mnt/old films/film'", "^a film\n$")
	b.run("echo "+backupKey+" >backup.key && dfs backup verify --identity backup.key '/mnt/spare/my backups'", "")
	again := b.onTerminal(sudo + "dfs setup")
	again.answers(`Where else should backups go\? \[none\]`, "")
	again.shows(nothingToAdd)
	again.ends(0)

	for _, secret := range []string{passphrase, recoveryKey} {
		b.CutPower(t)
		b.PowerOn(t)
		b.fails("dfs setup --yes", "dfs unlock")
		b.run("echo "+secret+" | dfs unlock", "")
	}
}

func setUpWithYes(t *testing.T) {
	t.Parallel()
	b := newLoneBox(t)
	b.plugThree()
	b.plugNew("/mnt/spare", "/mnt/unnamed")
	hook := b.newWebhook()
	command := sudo + "dfs setup --yes" + withDisks + " --backup /mnt/spare --notify " + hook.url
	wantPromiseKept(t, b.run(command, ""))
	b.wantComplete(hook)
	b.run(command, nothingToAdd)
	b.run("ls -A /mnt/unnamed", `^lost\+found\n$`)
}

func (b *box) wantComplete(hook *webhook) {
	b.t.Helper()
	b.wantProtection(protection.SiteLoss)
	b.run("dfs status && dfs backup job ls", "(?s)no backup leaves its box.*nightly")
	b.wantMount()
	if hook.messages.Load() == 0 {
		b.t.Error("the webhook has got no message")
	}
}
