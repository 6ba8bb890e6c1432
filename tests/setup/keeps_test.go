package setup

import (
	"testing"

	"dfs/tests/support/tier"
)

// each runs a case as a test of its own, on the same box.
func (b *box) each(name string, check func(*box)) {
	b.t.Run(name, func(t *testing.T) { check(&box{b.Machine, t}) })
}

// TestPlansForOddMachines only reads plans, so the cases share one box.
func TestPlansForOddMachines(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLoneBox(t)
	b.plugThree()
	b.plugNew("/mnt/spare")
	const plan = "dfs setup --yes --dry-run"
	withFstab := func(b *box, line string) {
		b.run("echo '"+line+"' >/etc/fstab", "")
		b.t.Cleanup(func() { b.run(": >/etc/fstab", "") })
	}
	b.each("the default store is below an absent disk", func(b *box) {
		b.run("mkdir -p /var/lib/dfs", "")
		withFstab(b, "/dev/absent /var/lib/dfs ext4 nofail 0 0")
		b.fails(plan, "mount")
	})
	b.each("the store is a link to an absent disk", func(b *box) {
		b.run("mkdir /var/lib/absent && ln -s /var/lib/absent /mnt/link", "")
		withFstab(b, "/dev/absent /var/lib/absent ext4 nofail 0 0")
		b.fails(plan+" --data /mnt/link", "mount")
	})
	b.each("the store is on an unlisted file system", func(b *box) {
		b.run("mkdir -p /var/lib/dfs && unshare --mount sh -c 'mount -t tmpfs none /var/lib/dfs && "+plan+"'", "dfs init")
	})
	b.each("the mount point is that of an absent disk", func(b *box) {
		withFstab(b, "/dev/absent /mnt/nas ext4 nofail 0 0")
		b.fails(plan+" --mount /mnt/nas", "another file system")
	})
	b.each("backups would go to memory", func(b *box) { b.fails(plan+withDisks+" --backup /mnt/backups", "neither on a disk") })
	b.each("a key would go through a link into dfs", func(b *box) {
		b.run("ln -s /mnt/dfs /mnt/files", "")
		b.fails(plan+withDisks+" --backup /mnt/spare --backup-key-file /mnt/files/key", "inside dfs")
	})
	b.each("a key would lie beside its backups", func(b *box) {
		b.fails(plan+withDisks+" --backup /mnt/spare --backup-key-file /mnt/spare/key", "disk of the backups")
	})
	b.each("lost+found has files", func(b *box) {
		b.run("touch /mnt/ssd/lost+found/12 /mnt/disk1/lost+found/12", "")
		b.run(plan+withDisks, "--data /mnt/ssd/.dfs-store --disk /mnt/disk1/.dfs-pool --disk /mnt/disk2\n")
	})
}

// TestSetupKeepsWhatTheOwnerHas starts from a box that was made by hand.
func TestSetupKeepsWhatTheOwnerHas(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLoneBox(t)
	b.plugThree()
	b.plugNew("/mnt/spare")
	b.run("dfs init --data /mnt/ssd && dfs disk add /mnt/disk1 && dfs disk add /mnt/disk2", "")
	b.run("dfs mount /mnt/dfs && echo old >/mnt/dfs/file && sync /mnt/dfs/file", "")
	const yes = "dfs setup --yes"

	b.each("a listed disk is absent", func(b *box) {
		b.fails("unshare --mount sh -c 'umount -l /mnt/disk2 && "+yes+" --dry-run' | grep '^dfs pool enable'", "^$")
	})
	b.each("a plain repository is not taken for an encrypted one", func(b *box) {
		b.run("dfs backup init /mnt/spare/old", "")
		b.fails(yes+" --backup /mnt/spare/old --backup-key-file "+keys+"/backup", `not\s+encrypted`)
		b.fails("dfs backup job ls | grep nightly", "")
	})
	b.each("earlier backups stay", func(b *box) {
		b.run("for n in 1 2 3; do echo $n >/mnt/dfs/file && sync /mnt/dfs/file && dfs backup /mnt/spare/old || exit; done", "")
		const list = "dfs backup ls /mnt/spare/old | grep -c '^ *[123] '"
		b.run(list, "^3\n")
		b.run(yes+" --backup /mnt/spare/old", "")
		b.run(list, "^3\n")
		b.fails("dfs backup job ls --json | grep -E 'daily|weekly|monthly'", "")
	})
	b.each("the disk of the backups stays out of the pool", func(b *box) {
		b.fails(yes+" --dry-run --disk /mnt/spare", "drive of the backups")
	})
	b.each("a tie that the owner has written stays", func(b *box) {
		const dir = "/etc/systemd/system/docker.service.d"
		b.run("mkdir -p "+dir+" && echo '# mine' >"+dir+"/with-dfs.conf && : >/etc/systemd/system/docker.service", "")
		b.run(yes+" --tie docker --dry-run", "tee "+dir+"/with-dfs-mnt-dfs")
	})
	b.each("a job that has never succeeded is run again", func(b *box) {
		b.run("dfs backup init /mnt/spare/new && dfs backup job add new /mnt/spare/new --every 1d --at $(date -d '12 hours' +%H:%M)", "")
		b.run("mv /mnt/spare/new /mnt/spare/away", "")
		b.fails("dfs backup job run new", "")
		b.run("mv /mnt/spare/away /mnt/spare/new && "+yes, `\] Start the first backup of the job new`)
	})
	b.each("a second URL on the same server is not ignored in silence", func(b *box) {
		hook := b.newWebhook()
		b.run(yes+" --notify "+hook.url, "")
		b.run(yes+" --notify "+hook.url+"/other", `dfs\s+notify\s+rm`)
	})
}
