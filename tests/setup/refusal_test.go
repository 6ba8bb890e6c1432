package setup

import (
	"fmt"
	"os"
	"testing"
	"time"

	"dfs/admin/protection"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

func TestRefusalsChangeNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLoneBox(t)
	b.plugThree()
	b.plugNew("/mnt/spare")
	b.Plug(t, harness.NewImage(t, "1G", "^encrypt"), "/mnt/plain")
	b.run("mkdir /mnt/full && touch /mnt/full/file "+keys+"/taken", "")
	const yes = "dfs setup --yes" + withDisks
	const encrypted = yes + " --encrypt --recovery-key-file "
	for _, c := range []struct{ script, message string }{
		{"setpriv --reuid ann --regid 64200 --clear-groups " + yes, "needs root: run sudo dfs setup"},
		{"unshare --mount sh -c 'mount -t tmpfs none /run/systemd && " + yes + "'", "(?s)needs systemd.*dfs init"},
		{"dfs setup", "(?s)The plan.*no terminal.*--yes"},
		{"yes | dfs setup" + withDisks, "no terminal"},
		{yes + " --encrypt", "needs a file for the new recovery key"},
		{encrypted + keys + "/taken", "may be the only copy"},
		{encrypted + "/mnt/ssd/key", "inside dfs"},
		{encrypted + keys + "/new --backup /mnt/spare", "needs a file for the new backup key"},
		{encrypted + keys + "/same --backup /mnt/spare --backup-key-file " + keys + "/same", "a file of its own"},
		{encrypted + keys + "/new --disk /mnt/plain", "(?s)/mnt/plain.*tune2fs.*nothing was changed"},
		{yes + " --mount /mnt/full", "not empty"},
		{yes + " --backup /mnt/disk1/backups", "drive of the backups"},
		{yes + " --backup /mnt/ssd/backups", "same drive"},
		{yes + " --notify example", "names no server"},
		{yes + " --owner nobody-at-all", "no user"},
		{yes + " --disk /mnt/absent/pool", "is its disk mounted"},
		{yes + " --disk /var/lib/pool", "system's file system"},
		{"dfs setup --yes --data /mnt/ssd --disk /mnt/disk1", "needs two disks"},
		{"dfs setup --yes --data /mnt/ssd --disk /mnt/disk1 --disk /mnt/ssd/pool", "has the store"},
	} {
		b.refuses(c.script, c.message)
	}
}

func TestProposals(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLoneBox(t)
	b.setDrive("/run/system", hardDisk)
	b.plug("/mnt/disk1", hardDisk)
	b.plug("/mnt/disk2", hardDisk)
	b.run("mount -t tmpfs media /media", "")
	b.plug("/media/ann/usb", hardDisk)
	const pool = `--disk /mnt/disk1 --disk /mnt/disk2\n`

	t.Log("without an SSD, the store stays with the system; a desktop's disk is not proposed")
	b.run("dfs setup --dry-run", `(?s)usb +loop\d+ USB.*`)
	b.run("dfs setup --dry-run 2>/dev/null", `(?s)dfs init --advertise \S+ `+pool+`.*not on an SSD`)
	t.Log("--yes takes no disk unasked")
	b.run("dfs setup --yes --dry-run", `(?s)dfs init --advertise \S+\n.*Without a pool`)

	b.plug("/mnt/ssd", ssd)
	b.run("dfs setup --dry-run", `dfs init --advertise \S+ --data /mnt/ssd `+pool)

	t.Log("an SSD and one hard disk")
	b.run("mount -o remount,bind,ro /mnt/disk2", "")
	s := b.onTerminal(sudo + "dfs setup --encrypt=false --notify none")
	s.proposes("gets the store", "/mnt/ssd")
	s.types("\r")
	s.proposes("join the pool")
	s.types("\r")
	s.proposes("Where should backups go", "/mnt/disk1")
	s.types("\r")
	s.answers("Without a pool(?s:.*)Carry out", "yes")
	s.ends(0)
	b.wantMount()
	b.run("dfs backup verify /mnt/disk1/dfs-backup", "is intact")
	b.run("ls -A /media/ann/usb", `^lost\+found\n$`)
}

func TestTwoPartitionsOfOneDrive(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	machine.Need(t, machine.Program("addpart"))
	b := newLoneBox(t)
	b.plug("/mnt/ssd", ssd)
	b.plug("/mnt/disk1", hardDisk)
	image := t.TempDir() + "/image"
	// A device that is detached while in use goes with its last mount.
	b.run(fmt.Sprintf(`truncate -s 1100M %s && d=$(losetup --find --show --partscan %[1]s) && trap 'losetup -d $d' EXIT &&
		for n in 1 2; do addpart $d $n $((n * 1048576 - 1046528)) 1048576 && mkdir /mnt/part$n &&
			mknod /run/part$n b $(tr : ' ' </sys/class/block/${d#/dev/}p$n/dev) &&
			mkfs.ext4 -q /run/part$n && mount /run/part$n /mnt/part$n || exit; done`, image), "")
	b.run("dfs setup --dry-run --data /mnt/ssd", `--disk /mnt/disk1 --disk /mnt/part\d\n`)
	b.refuses("dfs setup --yes --data /mnt/ssd --disk /mnt/part1 --disk /mnt/part2", `both on the drive loop\d+, `)
}

func TestDryRunIsAScript(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLoneBox(t)
	b.plugThree()
	b.plugNew("/mnt/old films", "/mnt/spare")
	b.run("touch '/mnt/old films/film'", "")
	hook := b.newWebhook()
	command := sudo + "dfs setup --yes" + withDisks + " --disk '/mnt/old films' --backup /mnt/spare --backup-key-file " + keys +
		"/backup --notify " + hook.url
	before := b.state()
	script := b.run(command+" --dry-run", "dfs init")
	if b.state() != before {
		t.Fatal("--dry-run has changed the machine")
	}
	must(t, os.WriteFile(b.Path("/run/plan.sh"), []byte(script), 0o600))
	b.run("URL="+hook.url+" sh -e /run/plan.sh", "")
	b.wantComplete(hook)
	b.run(command, nothingToAdd)
}

func TestUnreachableBackupTarget(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	machine.Need(t, machine.Program("ssh-keygen"), machine.Program("/usr/sbin/sshd"))
	b := newLoneBox(t)
	b.plugThree()
	b.run("mkdir .ssh && ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519 && "+
		"echo [127.0.0.1]:2222 $(cat .ssh/id_ed25519.pub) >.ssh/known_hosts", "")
	// Nothing listens on the box's own loopback yet.
	const target = " --backup sftp://ann@127.0.0.1:2222/var/lib/far/dfs --backup-key-file " + keys + "/backup"
	b.refuses(sudo+"dfs setup --yes"+withDisks+target, "(?s)refused.*nothing was changed")
	s := b.onTerminal("dfs setup --encrypt=false --notify http://127.0.0.1:2222/" + withDisks + " --owner ann")
	s.answers("Where should backups go", "sftp://ann@127.0.0.1:2222/dfs")
	s.answers(`refused(?s:.*)Where should backups go`, "none")
	s.answers("Carry out this plan", "yes")
	s.answers("Try this step again", "yes")
	s.answers("Try this step again", "")
	s.shows("the other steps are done")
	s.ends(1)
	b.run("dfs notify rm $(dfs notify ls | awk '/2222/ { print $1 }')", "")
	b.wantProtection(protection.SiteLoss, protection.Unnoticed)
	b.wantMount()

	t.Log("the server comes up")
	b.run("mkdir /run/sshd && install -d -o ann /var/lib/far && install -m 644 .ssh/id_ed25519.pub /run/authorized && "+
		"echo 'ann:*:1::::::' >>/etc/shadow && /usr/sbin/sshd -f /dev/null -h $PWD/.ssh/id_ed25519 -o ListenAddress=127.0.0.1:2222 "+
		"-o AuthorizedKeysFile=/run/authorized -o 'Subsystem=sftp internal-sftp'", "")
	b.run("dfs setup --yes"+target+" --notify "+b.newWebhook().url, "Move "+keys+"/backup away")
	b.wantProtection(protection.SiteLoss) // the server is the box itself
	b.run("dfs backup job ls --json", `"key_file": "`+keys+`/backup"`)
	b.run("dfs backup verify --identity "+keys+"/backup /var/lib/far/dfs", "")
	s = b.onTerminal(sudo + "dfs setup")
	s.answers("No backup leaves its box yet", "")
	s.shows(nothingToAdd)
	s.ends(0)

	t.Log("the repository is there already")
	b.run("dfs backup job rm nightly", "")
	b.run("dfs setup --yes --dry-run"+target, `(?s)prune none.*\ndfs backup job add nightly \S+ --every 24h --at '03:00' --key-file`)
}

func TestExpiredToken(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	network := harness.NewNetwork(t, 1)
	first, second := newBox(t, network, "box1"), newBox(t, network, "box2")
	first.run("dfs setup --yes --mount none", "")
	token := first.run("dfs token create --role node --ttl 1s", "dfs1")
	time.Sleep(2 * time.Second) // past the token's end
	second.refuses("dfs setup --yes "+token, "(?s)expired.*dfs token create")
}
