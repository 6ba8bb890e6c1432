package setup

import (
	"regexp"
	"testing"

	"dfs/admin/protection"
	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// TestAfterADeadSSD loses the system and the store, as on a box that has both on one drive.
func TestAfterADeadSSD(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLoneBox(t)
	b.plugNew("/mnt/disk1", "/mnt/old films", "/mnt/spare")
	b.run("touch '/mnt/old films/film'", "")
	b.run(sudo+"dfs setup --yes --disk /mnt/disk1 --disk '/mnt/old films' --backup /mnt/spare", "")
	b.run("head -c 3M /dev/urandom >/mnt/dfs/film && sync /mnt/dfs/film", "")
	sum := b.run("cksum /mnt/dfs/film", "")
	b.run("dfs umount /mnt/dfs", "")
	b.Await(t, "dfs pool status --json | tr -d ' \\n'", `"standby":\{"state":"following"[^}]*"lag_seconds":0[,}]`)
	b.run("systemctl stop", "")
	b.CutPower(t)
	b.System = newSystemDisk(t)
	b.powerOn()
	b.install()

	b.refuses("dfs setup --yes --disk /mnt/disk1 --disk '/mnt/old films'", "dfs node adopt")
	advice := b.refuses("dfs setup", "dfs node adopt")
	b.run(regexp.MustCompile(`dfs node adopt .*`).FindString(advice), "dfs setup")
	b.run(sudo+"dfs setup --yes", `\] Mount the files`)
	b.run("cksum /mnt/dfs/film", "^"+sum)
	b.wantMount()
	b.wantProtection(protection.SiteLoss, protection.Unnoticed)
	b.run("dfs backup job run nightly", "")
	b.run(sudo+"dfs setup --yes", nothingToAdd)
}

func TestABoxOfSingleCommandsCatchesUp(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLoneBox(t)
	b.plugThree()
	b.run("dfs init"+withDisks+" && dfs pool enable --parity 1 --across disks && dfs mount /mnt/dfs && echo old >/mnt/dfs/file", "")
	b.run("dfs snapshot schedule --hourly 0 --daily 0 --weekly 0", "")
	b.plugNew("/mnt/disk3")

	s := b.onTerminal(sudo + "dfs setup")
	s.proposes("join the pool", "/mnt/disk3")
	s.types("\r")
	s.answers("Where should backups go", "skip")
	s.answers("Whom should dfs tell", "")
	s.answers("Add disks(?s:.*)/mnt/dfs at each boot(?s:.*)Take a snapshot(?s:.*)Carry out", "yes")
	s.ends(0)
	b.run("dfs disk ls", `(?s)( ok .*){3}`)
	b.run(sudo+"dfs setup --yes", nothingToAdd)

	b.run("dfs umount /mnt/dfs", "")
	b.CutPower(t)
	b.powerOn()
	b.run("cat /mnt/dfs/file && stat -c %U /mnt/dfs", "^old\nroot\n$")
	b.wantProtection(protection.SiteLoss, protection.Unnoticed)
}

func TestThreeBoxesAndADesktop(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	network := harness.NewNetwork(t, 1)
	first, second, third := newBox(t, network, "box1"), newBox(t, network, "box2"), newBox(t, network, "box3")
	desk := newBox(t, network, "desk")
	token := func(role string) string { return first.run("dfs token create --role "+role, "dfs1") }
	first.plugThree()
	first.run(sudo+"dfs setup --yes"+withDisks, "")
	first.run("head -c 3M /dev/urandom >/mnt/dfs/film && sync /mnt/dfs/film", "")
	sum := first.run("cksum /mnt/dfs/film", "")

	second.plugNew("/mnt/ssd", "/mnt/disk1")
	join := sudo + "dfs setup --yes --data /mnt/ssd --disk /mnt/disk1 --across disks " + token("node")
	second.run(join, `both\s+must\s+run`)
	second.run(join, nothingToAdd)

	third.plug("/mnt/ssd", ssd)
	third.plug("/mnt/disk1", hardDisk)
	s := third.onTerminal(sudo + "dfs setup " + token("node"))
	s.answers("gets the store", "")
	s.proposes("join the pool", "/mnt/disk1")
	s.types("\r")
	s.answers("Carry out this plan", "yes")
	s.answers("Where should backups go", "")
	s.answers("Whom should dfs tell", "")
	s.answers(`Spread the data across the boxes\?`, "")
	s.answers("Carry out this plan", "yes")
	s.ends(0)
	third.fails(`dfs pool status --json | grep '"home"'`, "")

	login := sudo + "dfs setup --yes " + token("mount")
	desk.refuses(login+" --backup /mnt/spare", "only mounts")
	desk.run(login, "")
	desk.run(login, nothingToAdd)
	desk.fails("grep -r end-on-fence /etc/systemd/system", "")
	for _, b := range []*box{second, third, desk} {
		b.run("cksum /mnt/dfs/film", "^"+sum)
	}
	third.run("grep -r end-on-fence /etc/systemd/system", "")
}
