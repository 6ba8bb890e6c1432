package setup

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"dfs/admin/protection"
	"dfs/tests/support/tier"
)

// stepTitles are the beginnings of a first box's steps.
var stepTitles = []string{"Make a cluster", "Keep large files", "Mount the files", "Let ann own", "Take a snapshot", "Tell http", "Back up to"}

// interruptEachStep repeats one command line, and stops it a step later each time. Then it lets the command finish.
func interruptEachStep(t *testing.T, interrupt func(*box, *terminal)) {
	b := newLoneBox(t)
	b.plugThree()
	b.plugNew("/mnt/spare")
	hook := b.newWebhook()
	command := sudo + "dfs setup --yes" + withDisks + " --backup /mnt/spare --notify " + hook.url
	random := rand.New(rand.NewPCG(tier.Seed(t), 0))
	for i := range stepTitles {
		s := b.onTerminal(command)
		// The last run may have got further than its step before it stopped.
		s.shows(`\d\] (` + strings.Join(stepTitles[i:], "|") + ")|PROTECTED AGAINST")
		time.Sleep(time.Duration(random.IntN(40)) * time.Millisecond) // to a random point of the step
		interrupt(b, s)
	}
	b.run(command, "")
	b.wantProtection(protection.SiteLoss)
	b.wantMount()
	b.run(command, nothingToAdd)
	b.run("dfs notify ls | grep -c http && dfs backup job ls | grep -c nightly", `^1\n1\n$`)
	b.Await(t, "dfs backup verify /mnt/spare/dfs-backup && echo verified", "(?m)^verified")
}

func TestCtrlCAtEachStep(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	interruptEachStep(t, func(_ *box, s *terminal) {
		s.types("\x03")
		if s.wait() != 0 {
			s.shows("interrupted; run dfs setup again")
		}
	})
}

func TestPowerCutAtEachStep(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	interruptEachStep(t, func(b *box, s *terminal) {
		b.CutPower(t)
		s.wait()
		b.powerOn()
	})
}

// TestCtrlCAtAKey: nothing is encrypted to a key that the owner has not confirmed.
func TestCtrlCAtAKey(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLoneBox(t)
	b.plugThree()
	const command = "dfs setup --encrypt --backup none --notify none" + withDisks
	before := b.state()
	for _, keys := range []string{"\x03", "\x04", "no\r"} {
		s := b.onTerminal(command)
		s.shows("Carry out this plan")
		s.types(keys)
		s.shows("the plan was not carried out")
		s.ends(1)
	}
	if b.state() != before {
		t.Fatal("a plan without a yes has changed the machine")
	}

	s := b.onTerminal(command)
	s.answers("Carry out this plan", "y")
	unconfirmed := s.shows(keyForm)
	s.shows("Type yes when")
	s.types("\x03")
	s.ends(1)

	s = b.onTerminal(command)
	s.answers("Carry out this plan", "y")
	confirmed := s.shows(keyForm)
	s.answers("Type yes when", "yes")
	s.shows(`\d\] Set a passphrase.*\n.*: `)
	s.types("\x03")
	s.ends(1)

	b.CutPower(t)
	b.powerOn()
	b.fails("echo "+unconfirmed+" | dfs unlock", "key")
	b.run("echo "+confirmed+" | dfs unlock", "")
	b.run("echo "+passphrase+" >phrase && "+sudo+command+" --yes --passphrase-file phrase", `\] Set a passphrase`)
	b.wantProtection(protection.SiteLoss, protection.Unnoticed)
	b.wantMount()
}
