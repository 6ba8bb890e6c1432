package install

import (
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"dfs/fileserver/mounting"
	"dfs/host/systemd"
	"dfs/tests/support/tier"
)

// maker runs make with a binary of its own. It builds with GOFLAGS alone, so Go's cache has the other tests' packages.
type maker struct{ binary string }

func (m maker) words(args ...string) []string {
	return append([]string{"make", "BIN=" + m.binary, "BUILDFLAGS="}, args...)
}

func (m maker) make(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, checkout, m.words(args...)...)
}

func TestInstall(t *testing.T) {
	tier.Long(t)
	m := maker{t.TempDir() + "/dfs"}
	t.Run("staged", m.testStaged)
	t.Run("linked manual", m.testLinkedManual)
	t.Run("prefix", m.testPrefix)
	t.Run("package", m.testPackage)
}

// layout says where an installation puts its files.
type layout struct{ prefix, helpers, helperTarget, zsh, manSuffix string }

// files lists what an installation holds, in the form of listTree.
func (l layout) files(t *testing.T, binary string) map[string]string {
	want := map[string]string{l.prefix + "/bin/dfs": "-rwxr-xr-x",
		l.prefix + "/lib/systemd/system-generators/dfs-fstab-generator": "-rwxr-xr-x"}
	for _, name := range slices.Concat(mounting.MountHelpers, mounting.UmountHelpers) {
		want[l.helpers+"/"+name] = "-> " + l.helperTarget
	}
	plain := []string{"lib/systemd/system/" + systemd.Unit, "lib/systemd/system/dfs-mount@.service", "lib/sysusers.d/dfs.conf",
		"lib/systemd/system/dfs-retry@.service", "lib/systemd/system/dfs-running.target",
		"lib/systemd/system/dfs-sandbox.service", "lib/systemd/system/dfs-shutdown.service",
		"lib/systemd/system/dfs-alarm.service", "lib/systemd/system/dfs-bulletin.service",
		"lib/systemd/system/dfs-mount-points.service", "lib/systemd/system/dfs-mount-points.path",
		"lib/systemd/system/dfs-restart@.service", "lib/systemd/system/dfs-ready@.target",
		"lib/systemd/system/dfs-mounted.target", "lib/systemd/system/dfs-share@.service",
		"share/bash-completion/completions/dfs", "share/fish/vendor_completions.d/dfs.fish", "share/zsh/" + l.zsh + "/_dfs",
		"share/dfs/alerts.yml", "share/dfs/dashboard.json", "share/dfs/manual-files",
		"share/dfs/examples/smb.conf", "share/dfs/examples/ganesha.conf", "share/dfs/examples/with-dfs.conf",
		"share/man/man8/mount.dfs.8" + l.manSuffix, "share/man/man8/umount.dfs.8" + l.manSuffix}
	for _, page := range commandPages(t, binary) {
		plain = append(plain, "share/man/man1/"+page+".1"+l.manSuffix)
	}
	for _, page := range manualFiles(t) {
		plain = append(plain, "share/doc/dfs/"+page)
	}
	for _, path := range plain {
		want[l.prefix+"/"+path] = "-rw-r--r--"
	}
	return want
}

// commandPages returns the page names of a command and of all those that the shell's completion offers below it.
func commandPages(t *testing.T, binary string, command ...string) []string {
	pages := []string{strings.Join(append([]string{"dfs"}, command...), "-")}
	for line := range strings.Lines(run(t, "/", slices.Concat([]string{binary, "__complete"}, command, []string{""})...)) {
		if name, _, described := strings.Cut(line, "\t"); described && name != "help" && name[0] != '-' {
			pages = append(pages, commandPages(t, binary, append(slices.Clone(command), name)...)...)
		}
	}
	return pages
}

func compareTrees(t *testing.T, got, want map[string]string) {
	t.Helper()
	all := maps.Clone(got)
	maps.Copy(all, want)
	for path := range all {
		if got[path] != want[path] {
			t.Errorf("%s is %q, want %q", path, got[path], want[path])
		}
	}
}

func (m maker) testStaged(t *testing.T) {
	stage := t.TempDir() + "/with space"
	foreign := map[string]string{"/usr/local/share/man/man1/dfs-other-program.1": "-rw-r--r--",
		"/usr/local/share/doc/dfs/docs/guides/my-notes.md": "-rw-r--r--"}
	for path := range foreign {
		write(t, stage+path, ".TH OTHER 1\n")
		check(t, os.Chmod(stage+path, 0o644))
	}
	write(t, stage+"/usr/local/share/doc/dfs/docs/dropped/of-an-earlier-version.md", "")
	write(t, stage+"/usr/local/share/dfs/manual-files", "README.md\ndocs/dropped/of-an-earlier-version.md\n")
	notes := t.TempDir()
	write(t, notes+"/mine.md", "kept")
	const link = "/usr/local/share/doc/dfs/docs/notes"
	check(t, os.Symlink(notes, stage+link))
	foreign[link] = "-> " + notes
	m.make(t, "install", "DESTDIR="+stage)
	if read(t, notes+"/mine.md") != "kept" {
		t.Error("the installation has changed a page behind a link")
	}
	want := layout{"/usr/local", "/sbin", "/usr/local/bin/dfs", "site-functions", ""}.files(t, m.binary)
	maps.Copy(want, foreign)
	compareTrees(t, listTree(t, stage), want)

	unit := read(t, stage+"/usr/local/lib/systemd/system/"+systemd.Unit)
	for _, line := range []string{"ExecStart=/usr/local/bin/dfs server --config " + systemd.ConfigDir, "User=" + systemd.User,
		"ReadWritePaths=" + systemd.CredentialsDir, "StateDirectory=" + strings.TrimPrefix(systemd.DataDir, "/var/lib/")} {
		if !strings.Contains(unit, "\n"+line+"\n") {
			t.Errorf("the node's unit lacks the line %s", line)
		}
	}

	m.make(t, "uninstall", "DESTDIR="+stage)
	compareTrees(t, listTree(t, stage), foreign)
	for _, dir := range []string{"dropped", "internals"} {
		if _, err := os.Stat(stage + "/usr/local/share/doc/dfs/docs/" + dir); err == nil {
			t.Errorf("the manual's empty directory %s is left", dir)
		}
	}

	const packagedHelper = "/sbin/mount.dfs" // /sbin is /usr/sbin on current systems
	check(t, os.Symlink("../bin/dfs", stage+packagedHelper))
	foreign[packagedHelper] = "-> ../bin/dfs"
	m.make(t, "uninstall", "DESTDIR="+stage)
	compareTrees(t, listTree(t, stage), foreign)

	source := stage + "/usr/local/share/doc/dfs"
	write(t, source+"/docs/guides/start.md", "")
	run(t, checkout, "cp", "-r", "packaging", source)
	out, err := try(source, "env", "DESTDIR="+stage, "packaging/install.sh", "uninstall")
	if err == nil || !strings.Contains(out, "is this source tree") {
		t.Errorf("a source tree in the manual's place: %v\n%s", err, out)
	}

	if out, err := try(checkout, m.words("uninstall", "PREFIX=relative")...); err == nil || !strings.Contains(out, "absolute") {
		t.Errorf("a relative PREFIX: %v\n%s", err, out)
	}
}

// testLinkedManual replaces a directory of the manual by a link to the owner's files, which have the names of pages.
func (m maker) testLinkedManual(t *testing.T) {
	for dir, page := range map[string]string{"": "/README.md", "/docs/guides": "/start.md"} {
		stage, own := t.TempDir(), t.TempDir()
		write(t, own+page, "kept")
		link := stage + "/usr/local/share/doc/dfs" + dir
		check(t, os.MkdirAll(filepath.Dir(link), 0o755))
		check(t, os.Symlink(own, link))
		for _, target := range []string{"install", "uninstall"} {
			out, err := try(checkout, m.words(target, "DESTDIR="+stage)...)
			if err == nil || !strings.Contains(out, link+" is a link") {
				t.Errorf("make %s with the link %s: %v\n%s", target, link, err, out)
			}
			if read(t, own+page) != "kept" {
				t.Fatalf("make %s has changed a file behind the link %s", target, link)
			}
		}
	}
}

func (m maker) testPrefix(t *testing.T) {
	prefix := t.TempDir()
	if out := m.make(t, "install", "PREFIX="+prefix); !strings.Contains(out, "install-helpers") {
		t.Errorf("mount(8) will not find these helpers, but make says only: %s", out)
	}
	checkManPages(t, prefix+"/share/man")
	checkManual(t, prefix)
	checkUnits(t, prefix+"/lib/systemd/system")
	run(t, "/", "bash", "-c", `. "$0" && complete -p dfs`, prefix+"/share/bash-completion/completions/dfs")
	runDev(t, prefix+"/bin/dfs", func() { m.make(t, "install", "PREFIX="+prefix) })
}

func checkManPages(t *testing.T, dir string) {
	pages, err := filepath.Glob(dir + "/man?/*")
	check(t, err)
	if warnings := run(t, "/", append([]string{"groff", "-man", "-Tutf8", "-ww", "-z"}, pages...)...); warnings != "" {
		t.Errorf("groff warns:\n%s", warnings)
	}
	page := run(t, "/", "groff", "-man", "-Tutf8", "-P-cbou", dir+"/man1/dfs-umount.1")
	for _, text := range []string{"dfs-umount - make a mount", "dfs umount DIR", "--wait duration", "dfs umount --wait 10s /mnt/dfs"} {
		if !strings.Contains(page, text) {
			t.Errorf("the page lacks %q:\n%s", text, page)
		}
	}
}

func checkUnits(t *testing.T, dir string) {
	node, mount := dir+"/"+systemd.Unit, dir+"/dfs-mount@mnt-dfs.service"
	// systemd-analyze also reports on the machine's own units, and succeeds despite an unknown key.
	out := run(t, "/", "systemd-analyze", "verify", "--man=no", node, mount, dir+"/dfs-sandbox.service", dir+"/dfs-alarm.service",
		dir+"/dfs-bulletin.service",
		dir+"/dfs-shutdown.service", dir+"/dfs-mount-points.service", dir+"/dfs-mount-points.path", dir+"/dfs-restart@mnt.service",
		dir+"/dfs-running.target", dir+"/dfs-mounted.target", dir+"/dfs-share@photos.service", dir+"/dfs-ready@mnt-dfs.target")
	if strings.Contains(out, "dfs") {
		t.Errorf("systemd-analyze verify:\n%s", out)
	}
}

// runDev runs `dfs dev` outside the checkout, and calls upgrade while a file is open in the mount.
func runDev(t *testing.T, binary string, upgrade func()) {
	dir := t.TempDir()
	if got, want := run(t, dir, binary, "--version"), "dfs version "+run(t, checkout, "packaging/version.sh"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	defer run(t, dir, binary, "dev", "stop", "--data", "data")
	run(t, dir, binary, "dev", "--background", "--nodes", "1", "--data", "data", "mnt")
	file, err := os.Create(dir + "/mnt/file")
	check(t, err)
	defer file.Close()
	upgrade()
	_, err = file.WriteString("written")
	check(t, err)
	check(t, file.Sync())
	if got := read(t, file.Name()); got != "written" {
		t.Errorf("read %q", got)
	}
}

func (m maker) testPackage(t *testing.T) {
	dist, unpacked, root := t.TempDir(), t.TempDir(), t.TempDir()
	m.make(t, "deb", "ARCHS="+runtime.GOARCH, "DIST="+dist, "DEB_COMPRESSION=none")
	deb := dist + "/dfs_" + run(t, checkout, "packaging/version.sh", "debian") + "_" + runtime.GOARCH + ".deb"
	run(t, "/", "dpkg-deb", "--extract", deb, unpacked)
	want := layout{"/usr", "/usr/sbin", "../bin/dfs", "vendor-completions", ".gz"}.files(t, m.binary)
	maps.Copy(want, debianFiles)
	compareTrees(t, listTree(t, unpacked), want)
	checkManual(t, unpacked+"/usr")
	checkNeedrestart(t, unpacked)
	checkLintian(t, deb)

	// The maintainer scripts get root in DPKG_ROOT, and then leave this machine's users and services alone.
	write(t, root+"/var/lib/dpkg/status", "")
	write(t, root+"/etc/passwd", "")
	dpkg := func(args ...string) {
		run(t, "/", append([]string{"dpkg", "--root", root, "--log", root + "/log", "--force-depends",
			"--force-script-chrootless"}, args...)...)
	}
	dpkg("--install", deb)
	if passwd := read(t, root+"/etc/passwd"); !strings.HasPrefix(passwd, systemd.User+":") {
		t.Errorf("the service's user is missing in %q", passwd)
	}
	runDev(t, root+"/usr/bin/dfs", func() { dpkg("--install", deb) })

	kept := []string{systemd.ConfigDir + "/dfs.yaml", systemd.CredentialsDir + "/key", systemd.DataDir + "/node.json"}
	for _, path := range kept {
		write(t, root+path, "kept")
	}
	dpkg("--purge", "dfs")
	left := listTree(t, root)
	for _, path := range kept {
		if left[path] == "" {
			t.Errorf("the purge removed %s", path)
		}
	}
	for path := range want {
		if left[path] != "" {
			t.Errorf("the purge left %s", path)
		}
	}
}
