package install

import (
	"os"
	"path/filepath"
	"testing"

	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// debianFiles is what the package holds beyond an installation from source.
var debianFiles = map[string]string{
	"/etc/needrestart/conf.d/dfs.conf":            "-rw-r--r--",
	"/usr/share/doc/dfs/NEWS.gz":                  "-rw-r--r--",
	"/usr/share/doc/dfs/changelog.gz":             "-rw-r--r--",
	"/usr/share/doc/dfs/copyright":                "-rw-r--r--",
	"/usr/share/lintian/overrides/dfs":            "-rw-r--r--",
	"/usr/share/man/man8/mount.fuse.dfs.8.gz":     "-> mount.dfs.8.gz",
	"/usr/share/man/man8/mount.fuseblk.dfs.8.gz":  "-> mount.dfs.8.gz",
	"/usr/share/man/man8/umount.fuse.dfs.8.gz":    "-> umount.dfs.8.gz",
	"/usr/share/man/man8/umount.fuseblk.dfs.8.gz": "-> umount.dfs.8.gz",
}

// checkLintian takes a package that was left uncompressed to save time.
func checkLintian(t *testing.T, deb string) {
	run(t, "/", "lintian", "--fail-on", "error,warning",
		"--suppress-tags", "uses-no-compression-for-control-tarball,uses-no-compression-for-data-tarball", deb)
}

// checkNeedrestart evaluates the package's settings, which are Perl, and lists the services that they exempt.
func checkNeedrestart(t *testing.T, root string) {
	const script = `do shift; die $@ if $@;
		while (($pattern, $restart) = each %{$nrconf{override_rc}}) { print grep /$pattern/, @ARGV unless $restart }`
	const mount = "dfs-mount@mnt-dfs.service"
	got := run(t, "/", "perl", "-e", script, root+"/etc/needrestart/conf.d/dfs.conf", "dfs.service", mount)
	if got != mount {
		t.Errorf("needrestart leaves %q alone, want %s", got, mount)
	}
}

func TestFstabGenerator(t *testing.T) {
	tier.Long(t)
	packaging, err := filepath.Abs(checkout + "/packaging")
	check(t, err)
	fstab, units := t.TempDir()+"/fstab", t.TempDir()
	write(t, fstab, `none /mnt/my\040files dfs _netdev,nofail 0 0
none /mnt/manual dfs _netdev,noauto 0 0
none /mnt/lazy dfs x-systemd.automount,_netdev 0 0
none /mnt/early dfs defaults 0 0
none /mnt/mine dfs noauto,user 0 0
#none /mnt/comment dfs _netdev 0 0
host:/ /mnt/other nfs _netdev 0 0
/mnt/my\040files/photos /srv/view none bind 0 0
/mnt/manually /srv/other none bind 0 0
/mnt/manual/films /srv/tree none nofail,rbind 0 0
/mnt/manual/disk.img /srv/image ext4 loop 0 0
`)
	run(t, "/", "env", "SYSTEMD_FSTAB="+fstab, packaging+"/systemd/dfs-fstab-generator", units)
	const unit = `mnt-my\x20files.mount`
	link := "-> " + packaging + "/system/"
	want := map[string]string{
		"/" + unit + ".d/dfs.conf":                               "-rw-r--r--",
		"/remote-fs.target.wants/dfs-retry@" + unit + ".service": link + "dfs-retry@.service",
		"/basic.target.wants/dfs-mount-points.service":           link + "dfs-mount-points.service",
		"/paths.target.wants/dfs-mount-points.path":              link + "dfs-mount-points.path",
		"/mnt-mine.mount.wants/dfs-mount-points.service":         link + "dfs-mount-points.service",
	}
	for _, name := range []string{`mnt-my\x20files`, "mnt-manual", "mnt-lazy", "mnt-early"} {
		want["/"+name+".mount.wants/dfs-mount-points.service"] = link + "dfs-mount-points.service"
		want["/"+name+".mount.wants/dfs-restart@"+name+".service"] = link + "dfs-restart@.service"
	}
	for _, name := range []string{`mnt-my\x20files`, "mnt-manual", "mnt-lazy", "mnt-early", "mnt-mine", "srv-view", "srv-tree"} {
		want["/dfs-ready@"+name+".target"] = "-rw-r--r--"
		want["/"+name+".mount.d/dfs-ready.conf"] = "-rw-r--r--"
	}
	compareTrees(t, listTree(t, units), want)
}

// TestFstabGeneratorResolvesLinks compares the units with those of systemd's own generator.
func TestFstabGeneratorResolvesLinks(t *testing.T) {
	tier.Long(t)
	const ofSystemd = "/lib/systemd/system-generators/systemd-fstab-generator"
	machine.Need(t, machine.Program(ofSystemd))
	generator, err := filepath.Abs(checkout + "/packaging/systemd/dfs-fstab-generator")
	check(t, err)
	dir, ours, theirs := t.TempDir(), t.TempDir(), t.TempDir()
	check(t, os.MkdirAll(dir+"/var/my home/ann", 0o755))
	for link, target := range map[string]string{"home": "var/my home", "dangling": dir + "/var/later", "loop": "loop"} {
		check(t, os.Symlink(target, dir+"/"+link))
	}
	var lines string
	points := []string{"home/ann", "home/absent/dfs/", "dangling", "loop/dfs"}
	for _, point := range points {
		lines += "none " + dir + "/" + point + " dfs _netdev,nofail 0 0\n"
	}
	write(t, dir+"/fstab", lines)
	run(t, "/", "env", "SYSTEMD_FSTAB="+dir+"/fstab", generator, ours)
	run(t, "/", "env", "SYSTEMD_FSTAB="+dir+"/fstab", "SYSTEMD_PROC_CMDLINE=", ofSystemd, theirs, theirs, theirs)
	units, err := filepath.Glob(theirs + "/*.mount")
	if err != nil || len(units) != len(points) {
		t.Fatalf("systemd has made %q: %v", units, err)
	}
	for _, unit := range units {
		if _, err := os.Stat(ours + "/" + filepath.Base(unit) + ".d/dfs.conf"); err != nil {
			t.Error(err)
		}
	}
}
