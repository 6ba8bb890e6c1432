package setup

import (
	"testing"

	"dfs/admin/protection"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

const (
	writeFilms = "cd /mnt/dfs && for n in 1 2 3 4 5 6; do head -c 3M /dev/urandom >film$n; done && sync film* && cksum film*"
	readFilms  = "mkdir /mnt/new && dfs mount /mnt/new && cd /mnt/new && cksum film*"
	awaitIdle  = "dfs pool status --wait-idle"
)

func TestInitProtectsAsSetupDoes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLoneBox(t)
	b.plugThree()
	b.plugNew("/mnt/disk3")
	b.run("dfs init"+withDisks+" --disk /mnt/disk3", "")
	b.run("dfs upgrade status", "active features: .*revival")
	b.run("dfs snapshot schedule", "24 hourly, 7 daily and 4 weekly")
	b.Await(t, "dfs pool status", `(?s)parity +1.*across the disks`)

	t.Log("a mounted cluster without files has no snapshot, so it still takes a restore")
	b.run("dfs mount /mnt/dfs && dfs status --wait-healthy && "+awaitIdle+" && ! dfs snapshot ls | grep auto-", "")
	b.run("dfs status", "deleted files +yes: snapshots begin with the first file")
	sums := b.run(writeFilms, "")
	b.Await(t, "dfs status", `deleted files +yes: snapshot a moment ago`)
	b.wantProtection(protection.SiteLoss, protection.Unnoticed)

	t.Log("a working disk is drained before it is forgotten")
	b.run(awaitIdle+" && dfs disk forget box1:/mnt/disk3", "is forgotten")
	b.run("dfs status", `a dead pool disk +yes`)
	b.fails("dfs disk forget box1:/mnt/disk2", "no room")

	t.Log("dfs pool enable replaces only settings that nobody has chosen")
	b.run("dfs pool enable --copies 2 --across disks && dfs pool status", `copies +2`)
	b.fails("dfs pool enable --parity 1 --across disks", "enabled already")
	b.run(readFilms, sums)
}

func TestJoinWithADiskGivesParityAcrossBoxes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	network := harness.NewNetwork(t, 1)
	first, second := newBox(t, network, "box1"), newBox(t, network, "box2")
	first.plugNew("/mnt/disk1")
	second.plugNew("/mnt/disk1")
	first.run("dfs init --disk /mnt/disk1 && dfs pool status", "not enabled")
	second.run("dfs join --disk /mnt/disk1 "+first.nodeToken(), "votes")
	first.Await(t, "dfs status", `(?s)a dead pool disk +yes: parity 1.*a lost box +yes`)
}

func (b *box) nodeToken() string { return b.run("dfs token create --role node", "dfs1") }

// twoBoxes returns a box with films, a blank one, and the films' sums.
func twoBoxes(t *testing.T) (first, second *box, sums string) {
	network := harness.NewNetwork(t, 1)
	first, second = newBox(t, network, "box1"), newBox(t, network, "box2")
	first.plugThree()
	first.run("dfs setup --yes"+withDisks, "")
	return first, second, first.run(writeFilms, "")
}

func TestLargeFilesSurviveEitherOfTwoBoxes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	withYes := func(b *box, token string) {
		b.plugThree()
		b.run("dfs setup --yes"+withDisks+" "+token, "")
	}
	withEnter := func(b *box, token string) {
		b.plug("/mnt/ssd", ssd)
		b.plug("/mnt/disk1", hardDisk)
		b.plug("/mnt/disk2", hardDisk)
		s := b.onTerminal("dfs setup " + token)
		s.answers("gets the store", "")
		s.answers("join the pool", "")
		s.answers("Carry out this plan", "yes")
		s.answers("Where should backups go", "")
		s.answers("Whom should dfs tell", "")
		s.answers("Spread the data", "")
		s.answers("Carry out this plan", "yes")
		s.ends(0)
	}
	for name, c := range map[string]struct {
		setUp       func(b *box, token string)
		losesSecond bool
	}{
		"--yes, and the first is lost":  {setUp: withYes},
		"--yes, and the second is lost": {setUp: withYes, losesSecond: true},
		"Enter, and the first is lost":  {setUp: withEnter},
		"Enter, and the second is lost": {setUp: withEnter, losesSecond: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lost, left, sums := twoBoxes(t)
			c.setUp(left, lost.nodeToken())
			left.run(awaitIdle, "")
			if c.losesSecond {
				lost, left = left, lost
			}
			status := left.run("dfs status", "")
			left.run("dfs umount /mnt/dfs", "")
			lost.run("dfs umount /mnt/dfs", "")
			lost.CutPower(t)
			left.run("systemctl stop && dfs node recover --yes && systemctl restart", "")
			left.run(readFilms, sums)
			expect.Match(t, `a lost box +yes`, status)
		})
	}
}

func TestASmallSecondBoxGetsNoData(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	first, second, _ := twoBoxes(t)
	second.plugNew("/mnt/ssd", "/mnt/disk2")
	second.Plug(t, harness.NewImage(t, "256M", "encrypt"), "/mnt/disk1")
	second.run("dfs setup --yes --data /mnt/ssd --disk /mnt/disk1 "+first.nodeToken(), `(?s)all\s+on\s+box1.*instead\s+of`)
	first.run(awaitIdle+" && dfs status", `a lost box +no: all large files \(18\.\d MiB\) would be lost with box1`)

	t.Log("with a further disk, setup spreads")
	second.run("dfs setup --yes --disk /mnt/disk2", `\] Spread the data`)
	first.run(awaitIdle+" && dfs status", `a lost box +yes`)

	t.Log("a later run keeps the owner's choice of one box")
	first.run("dfs pool set --across disks --on box1 && "+awaitIdle+" && dfs setup --yes", nothingToAdd)
}
