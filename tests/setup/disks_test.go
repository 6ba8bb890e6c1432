package setup

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// proposals prints the plan of an owner who only presses Enter, with each paragraph on one line.
const proposals = "dfs setup --dry-run 2>&1 | sed -z 's/\\n# \\([^ ]\\)/ \\1/g'"

// newDrive formats a loop device. Unlike one from mount -o loop, it outlasts an unmount, as a drive does.
func (b *box) newDrive(mkfs string) (device string) {
	b.t.Helper()
	device = b.run(fmt.Sprintf("truncate -s 512M %s/image && losetup --find --show %[1]s/image", b.t.TempDir()), "^/dev/loop")
	b.t.Cleanup(func() {
		b.run("findmnt -n -o TARGET --source "+device+" | tac | xargs -r -d '\\n' umount && : >/etc/fstab", "")
		must(b.t, exec.Command("losetup", "--detach", device).Run())
	})
	b.run(mkfs+" "+device, "")
	return device
}

func (b *box) mountNew(dirs ...string) {
	b.t.Helper()
	for _, dir := range dirs {
		b.run("mount --mkdir "+b.newDrive("mkfs.ext4 -q")+" "+dir, "")
	}
}

// newLayoutBox has its store at /mnt/ssd, and two empty disks for the pool.
func newLayoutBox(t *testing.T) *box {
	b := newLoneBox(t)
	b.plug("/mnt/ssd", ssd)
	b.plug("/mnt/disk1", hardDisk)
	b.plug("/mnt/disk2", hardDisk)
	return b
}

func TestEnterTakesNoDiskOfAnotherPurpose(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLayoutBox(t)
	const onlyTheTwo = `dfs init --advertise \S+ --data /mnt/ssd --disk /mnt/disk[12] --disk /mnt/disk[12]\n`
	b.each("a mount point says backup", func(b *box) {
		b.mountNew("/mnt/backup")
		b.run(proposals, `(?s)`+onlyTheTwo+`.*dfs backup init /mnt/backup/dfs-backup\n`)
	})
	b.each("a label says backup", func(b *box) {
		b.run("mount --mkdir "+b.newDrive("mkfs.ext4 -q -L MyBackups")+" /mnt/red", "")
		b.run(proposals, `(?s)`+onlyTheTwo+`.*dfs backup init /mnt/red/dfs-backup\n`)
	})
	b.each("a pod has a volume", func(b *box) {
		b.mountNew("/var/lib/kubelet/pods/1/mount")
		b.run(proposals, `(?s)pods/1/mount [^\n]* another use.*`+onlyTheTwo)
	})
	b.each("a pod has a disk that the host has mounted too", func(b *box) {
		b.mountNew("/mnt/local")
		b.run("mount --mkdir --bind /mnt/local /var/lib/kubelet/pods/2/mount", "")
		b.run(proposals, onlyTheTwo)
	})
	b.each("SnapRAID has its parity", func(b *box) {
		b.mountNew("/mnt/parity")
		b.run("touch /mnt/parity/snapraid.parity", "")
		b.run(proposals, onlyTheTwo)
	})
	b.each("only the superblock is read-only", func(b *box) {
		b.mountNew("/mnt/frozen")
		b.run("mount --mkdir --bind /mnt/frozen /mnt/again && mount -o remount,ro /mnt/again && umount /mnt/again", "")
		b.run("grep /mnt/frozen /proc/self/mountinfo", ` rw,.* - .* ro\n`)
		b.run(proposals, onlyTheTwo)
	})
}

func TestADiskWithSeveralMounts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	machine.Need(t, machine.Btrfs)
	b := newLayoutBox(t)
	b.each("subvolumes", func(b *box) {
		b.run("d="+b.newDrive("mkfs.btrfs -q")+` && mount --mkdir $d /mnt/top && btrfs subvolume create /mnt/top/@docker &&
			btrfs subvolume create /mnt/top/@data && umount /mnt/top && mount --mkdir -o subvol=@docker $d /mnt/docker &&
			mount --mkdir -o subvol=@data $d /mnt/films && touch /mnt/films/film`, "")
		b.run(proposals, `(?s)/mnt/films [^\n]* files\n +/mnt/docker +same disk +nothing\n.*--disk /mnt/films/\.dfs-pool\b.*`+
			`files on /mnt/films are NOT protected`)
		b.run("dfs setup --yes --dry-run"+withDisks+" --disk /mnt/docker", `(?s)subvol=/@docker .*files on /mnt/films are NOT`)
	})
	b.each("the whole disk twice", func(b *box) {
		device := b.newDrive("mkfs.ext4 -q")
		b.run("mount --mkdir "+device+" /mnt/by-hand && echo '"+device+" /mnt/listed ext4 nofail 0 0' >/etc/fstab && "+
			"mount --mkdir /mnt/listed", "")
		if plan := b.run(proposals, `--disk /mnt/listed/\.dfs-pool\b`); strings.Count(plan, "/mnt/by-hand") != 1 {
			b.t.Error("the second mount belongs only in the list")
		}
		b.fails("dfs setup --yes"+withDisks+" --disk /mnt/listed --disk /mnt/by-hand", "both on the drive")
	})
}

func TestSetupBesideMergerfs(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	machine.Need(t, machine.Program("mergerfs"))
	b := newLayoutBox(t)
	b.run("chown ann /mnt/disk[12] && head -c 8M /dev/zero >/mnt/disk1/film && mkdir /mnt/union && "+
		"mergerfs -o allow_other,category.create=mfs,minfreespace=1M,fsname=media '/mnt/disk*' /mnt/union", "")
	t.Cleanup(func() { b.run("umount /mnt/union", "") })
	output := b.run(sudo+"dfs setup --yes"+withDisks, "")
	b.run("setpriv --reuid ann --regid 64200 --clear-groups touch /mnt/union/new && LC_ALL=C ls -A /mnt/disk2", `(?s)^\.dfs-pool\n.*new\n`)
	if !regexp.MustCompile(`mergerfs will show dfs's own files as /mnt/union/\.dfs-pool\.\s+Leave`).MatchString(output) {
		t.Error("setup does not warn of the union")
	}
	b.run("dfs setup --yes"+withDisks, nothingToAdd)
}

func TestDisksThatTheNodeCannotUse(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	machine.Need(t, machine.Program("setfacl"), machine.Program("mount.exfat-fuse"))
	b := newLayoutBox(t)
	b.run("mkdir -m 700 /var/lib/ann", "")
	b.mountNew("/var/lib/ann/usb")
	const yes, closed = "dfs setup --yes" + withDisks, `(?s)may not enter /var/lib/ann:.*nothing was changed`
	b.each("the store", func(b *box) { b.refuses("dfs setup --yes --data /var/lib/ann/usb", closed) })
	b.each("a pool disk", func(b *box) { b.refuses(yes+" --disk /var/lib/ann/usb", closed) })
	b.each("the backups", func(b *box) { b.refuses(yes+" --backup /var/lib/ann/usb", closed) })
	b.each("exFAT belongs to somebody else", func(b *box) {
		b.run("mount --mkdir -t exfat-fuse -o uid=64200,umask=022 "+b.newDrive("mkfs.exfat")+" /mnt/stick", "")
		b.refuses(yes+" --backup /mnt/stick", `(?s)-o uid=dfs.*nothing was changed`)
	})
	b.each("the remedy works", func(b *box) {
		remedy := regexp.MustCompile(`setfacl .*`).FindString(b.fails(yes+" --dry-run --disk /var/lib/ann/usb", "setfacl"))
		b.run(remedy+" && "+yes+" --dry-run --disk /var/lib/ann/usb", "dfs init")
	})
}

// remountByAdvice runs the command that setup prints for a backup disk, and mounts that disk as a boot would.
func (b *box) remountByAdvice(point string) {
	b.t.Helper()
	plan := b.run("dfs setup --yes --dry-run"+withDisks+" --backup '"+point+"'", "fstab lacks")
	command := regexp.MustCompile(`printf .*/mnt/back.*`).FindString(plan)
	b.run("printf '# without a newline' >/etc/fstab && "+strings.Replace(command, "sudo ", "", 1), "/mnt/back")
	b.run("umount '"+point+"' && mount --all && mountpoint '"+point+"' && findmnt --verify | grep -v '\\[W\\]'", "")
	b.fails("dfs setup --yes --dry-run"+withDisks+" --backup '"+point+"' | grep -E '(printf|line for) .*/mnt/back'", "^$")
}

func TestEachPrintedLineMounts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	machine.Need(t, machine.XFS, machine.Btrfs, machine.Program("mkfs.ntfs"), machine.Program("mount.exfat-fuse"))
	b := newLayoutBox(t)
	const point, owner = "/mnt/back up", "uid=$(id -u dfs),gid=64200,dmask=027,fmask=137"
	const describe = "cd '" + point + "' && stat -c '%n %U %g %a' . file && findmnt -n -o FSTYPE,FSROOT,OPTIONS ."
	for _, c := range []struct{ name, mkfs, mount string }{
		{"ext4", "mkfs.ext4 -q", "mount"},
		{"XFS", "mkfs.xfs -q", "mount -o noatime"},
		{"subvolume", "mkfs.btrfs -q", `mount $d "$p" && btrfs subvolume create "$p/@my data" && umount "$p" &&
			mount -o 'subvol=@my data,compress=zstd'`},
		{"NTFS", "mkfs.ntfs -Q", "mount -t ntfs-3g -o " + owner},
		{"exFAT", "mkfs.exfat", "mount -t exfat-fuse -o " + owner},
	} {
		b.each(c.name, func(b *box) {
			b.run("d="+b.newDrive(c.mkfs)+" p='"+point+`' && mkdir -p "$p" && `+c.mount+` $d "$p" && touch "$p/file"`, "")
			before := b.run(describe, "")
			b.remountByAdvice(point)
			if after := b.run(describe, ""); after != before {
				b.t.Errorf("the mount was:\n%s\nand is:\n%s", before, after)
			}
		})
	}
	b.each("an image", func(b *box) {
		b.plugNew("/mnt/backup")
		b.remountByAdvice("/mnt/backup")
	})
}

func TestFaultyLinesOfFstab(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLayoutBox(t)
	device := b.newDrive("mkfs.ext4 -q")
	b.run("mount --mkdir "+device+" /mnt/disk3", "")
	uuid := "UUID=" + b.run("findmnt -n -o UUID /mnt/disk3", `\w`)
	replace := `Replace it by:\n# +` + uuid + ` /mnt/disk3 ext4 nofail 0 0\n`
	for _, c := range []struct{ name, lines, advice string }{
		{"noauto", uuid + " /mnt/disk3 ext4 noauto 0 0", "has noauto.*Replace noauto by nofail"},
		{"noauto, and a duplicate", uuid + " /mnt/disk3 ext4 noauto 0 0\n" + uuid + " /mnt/disk3 ext4 nofail 0 0", "has noauto"},
		{"an automount", uuid + " /mnt/disk3 ext4 noauto,x-systemd.automount 0 0", ""},
		{"a space among the options", uuid + " /mnt/disk3 ext4 defaults, nofail 0 0", "does not parse.*" + replace},
		{"the disk's predecessor", "UUID=0000-0000 /mnt/disk3 ext4 nofail 0 0", "names another disk.*" + replace},
		{"another line does not parse", "nonsense\n" + uuid + " /mnt/disk3/ ext4 nofail", ""},
	} {
		b.each(c.name, func(b *box) {
			plan := b.run("echo '"+c.lines+"' >/etc/fstab && "+proposals, c.advice)
			if regexp.MustCompile(`printf .*/mnt/disk3`).MatchString(plan) {
				b.t.Error("setup prints a second line")
			}
			if c.advice == "" && strings.Contains(plan, "the line for") {
				b.t.Error("setup finds fault with a good line")
			}
		})
	}
}
