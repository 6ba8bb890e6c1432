package shares

import (
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/hugelgupf/p9/linux"
	"github.com/hugelgupf/p9/p9"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

func TestRules(t *testing.T) {
	s := newSite(t, 1)
	t.Run("first start", s.testFirstStart)
	t.Run("moved out", s.testMovedOut)
	t.Run("move into a quota", s.testMoveIntoQuota)
	t.Run("host keys", s.testHostKeys)
}

// TestRulesWithOtherPrograms needs diod, rclone and OpenSSH's server.
func TestRulesWithOtherPrograms(t *testing.T) {
	tier.Long(t)
	s := newSite(t, 1)
	t.Run("renamed root", s.testRenamedRoot)
	t.Run("privileges", s.testPrivileges)
	t.Run("paths as OpenSSH", s.testPathsAsOpenSSH)
}

// testFirstStart pastes the advice of a share whose directory is missing, and of one that may not write.
func (s *site) testFirstStart(t *testing.T) {
	follow := func(message string) {
		advice := regexp.MustCompile(`sudo dfs (mkdir .* --owner 1000:1000)`).FindStringSubmatch(message)
		if advice == nil {
			t.Fatalf("no advice in: %s", message)
		}
		run(t, "sh", "-c", harness.Binary(t)+" "+advice[1]+" --config "+s.Config)
	}
	config := s.login(t, "first", "--subtree", "/new/my photos")
	out, err := try(t, "", harness.Binary(t), "serve", "9p", "--listen", "127.0.0.1:0", "--config", config)
	fails(t, out, err, `no directory "/new/my photos"`)
	follow(out)
	s.serve(t, "sftp", "/", "--config", config).sftp(t, "put "+s.htpasswd)

	must(t, os.Chown(s.mount.Path("new/my photos"), 0, 0))
	sh := s.serve(t, "sftp", "/", "--config", config)
	follow(read(t, sh.log))
	sh.sftp(t, "rm htpasswd")

	for owner, want := range map[string]string{"0:0": "only root", "1000": "two numbers", "": "two numbers"} {
		out, err = try(t, "", harness.Binary(t), "mkdir", "-p", "/a/b", "--owner", owner, "--config", config)
		fails(t, out, err, want)
	}
	equal(t, run(t, "ls", "-A", s.mount.Path("new/my photos")), "")
	out, err = try(t, "", harness.Binary(t), "mkdir", "-p", "/sftp/up/", "--owner", "1:1", "--config", s.Config)
	fails(t, out, err, "not a directory")
}

func (s *site) testRenamedRoot(t *testing.T) {
	makePhotos := func(text string) {
		mkdir(t, s.mount.Path("photos"))
		write(t, s.mount.Path("photos/file"), text)
	}
	makePhotos("earlier")
	s.Do(t, "snapshot", "create", "earlier")
	must(t, os.RemoveAll(s.mount.Path("photos")))
	makePhotos("shared")
	var shares []map[string]*share
	for _, config := range []string{s.config, s.Config} {
		byProtocol := map[string]*share{}
		for _, protocol := range []string{"sftp", "webdav", "9p"} {
			byProtocol[protocol] = s.serve(t, protocol, "/photos", "--as-root", "--config", config)
		}
		shares = append(shares, byProtocol)
	}
	must(t, os.Rename(s.mount.Path("photos"), s.mount.Path("archive")))
	makePhotos("later")
	s.Do(t, "snapshot", "create", "later")
	const file = ".dfs/snapshots/later/file"
	for _, sh := range shares {
		local := t.TempDir() + "/file"
		listings := []string{sh["sftp"].sftp(t, "@get "+file+" "+local, "ls .dfs/snapshots"),
			run(t, "diodls", "-s", sh["9p"].addr, "-a", "/", ".dfs/snapshots")}
		for _, listing := range listings {
			has(t, listing, "later")
			equal(t, strings.Contains(listing, "earlier"), false)
		}
		equal(t, read(t, local), "shared")
		equal(t, run(t, "diodcat", "-s", sh["9p"].addr, "-a", "/", file), "shared")
		text, _ := sh["webdav"].request(t, 200, "GET "+file, "")
		equal(t, text, "shared")
		sh["webdav"].request(t, 404, "GET .dfs/snapshots/earlier/file", "")
	}
}

func walk9P(t *testing.T, root p9.File, name string) p9.File {
	t.Helper()
	_, f, err := root.Walk(strings.Split(name, "/"))
	must(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func chmod9P(f p9.File, mode p9.FileMode) error {
	return f.SetAttr(p9.SetAttrMask{Permissions: true}, p9.SetAttr{Permissions: mode})
}

func (s *site) testMovedOut(t *testing.T) {
	sh := s.serve(t, "9p", "/9p")
	mkdir(t, sh.path("outer"))
	mkdir(t, sh.path("outer/dir"))
	for _, name := range []string{"outer/dir/old", "outer/dir/open", "single"} {
		write(t, sh.path(name), "text")
	}
	must(t, os.Symlink("file", sh.path("outer/dir/link")))
	root, _ := sh.attach(t)
	dir := walk9P(t, root, "outer/dir")
	file := walk9P(t, dir, "old")
	link := walk9P(t, dir, "link")
	single := walk9P(t, root, "single")
	besideOpen := walk9P(t, dir, "open")
	listed, err := open9P(root, "outer/dir", p9.ReadOnly)
	must(t, err)
	open, err := open9P(dir, "open", p9.ReadWrite)
	must(t, err)

	// Fids outlast renames inside the share, and a directory without permissions.
	must(t, os.Rename(sh.path("outer"), sh.path("renamed")))
	must(t, dir.RenameAt("old", dir, "file"))
	walk9P(t, dir, "file")
	must(t, chmod9P(file, 0o600))
	must(t, chmod9P(dir, 0))
	must(t, chmod9P(dir, 0o755))

	must(t, os.Rename(sh.path("renamed"), s.mount.Path("outside")))
	must(t, os.Rename(sh.path("single"), s.mount.Path("outside/single")))
	results := map[string]error{}
	_, _, results["walk"] = dir.Walk([]string{"file"})
	_, results["readdir"] = listed.Readdir(0, 1000)
	_, results["readlink"] = link.Readlink()
	_, _, _, results["stat"] = file.GetAttr(p9.AttrMaskAll)
	_, results["mkdir"] = dir.Mkdir("new", 0o755, p9.NoUID, p9.NoGID)
	results["create"] = upload9P(dir, s.htpasswd)
	results["chmod"] = chmod9P(file, 0o666)
	results["chmod of a file that was moved alone"] = chmod9P(single, 0o666)
	results["link"] = root.Link(open, "back")
	_, _, results["open"] = file.Open(p9.ReadOnly)
	results["unlink"] = dir.UnlinkAt("link", 0)
	results["rename from"] = dir.RenameAt("file", root, "file")
	results["rename to"] = root.RenameAt("relative", dir, "relative")
	for what, err := range results {
		if err != linux.ESTALE {
			t.Errorf("%s: got %v, want ESTALE", what, err)
		}
	}
	_, _, _, err = besideOpen.GetAttr(p9.AttrMaskAll)
	must(t, err)
	_, err = open.WriteAt([]byte("an open file stays open"), 0)
	must(t, err)
	must(t, open.Close())
	equal[error](t, chmod9P(besideOpen, 0o666), linux.ESTALE)
}

// testPrivileges runs shares as root. The tests of posixclient have every kind of request.
func (s *site) testPrivileges(t *testing.T) {
	mkdir(t, s.mount.Path("root"))
	serve := func(protocol string, flags ...string) *share {
		return s.serve(t, protocol, "/root", append(flags, "--as-root", "--config", s.Config)...)
	}
	sftp := serve("sftp")
	webdav := serve("webdav")
	root, _ := serve("9p").attach(t)
	privileged := func() string {
		return run(t, "find", sftp.path(""), "(", "-type", "b,c", "-o", "-type", "f", "-perm", "/6000", ")", "-printf", "%P ")
	}
	mknod := func(dir p9.File, name string, mode p9.FileMode) error {
		_, err := dir.Mknod(name, mode, 1, 3, p9.NoUID, p9.NoGID)
		return err
	}
	for _, name := range []string{"sftp", "webdav", "9p"} {
		write(t, sftp.path(name), "a program")
		must(t, syscall.Chmod(sftp.path(name), 0o6755))
	}
	out := sftp.sftp(t, "-ln 9p linked", "put "+s.htpasswd+" sftp", "put "+s.htpasswd+" file", "-chmod 4755 file",
		"-chmod 2755 file", "mkdir group", "chmod 2775 group")
	equal(t, strings.Count(out, "Permission denied"), 3)
	run(t, "rclone", rcloneArgs("copyto", webdav.davRemote(t, "http")+"webdav", webdav.davRemote(t, "http")+"copy")...)
	run(t, "rclone", rcloneArgs("copyto", s.htpasswd, webdav.davRemote(t, "http")+"webdav")...)
	program, err := open9P(root, "9p", p9.WriteOnly)
	must(t, err)
	_, err = program.WriteAt([]byte("another"), 0)
	must(t, err)
	_, _, _, created := walk9P(t, root, "group").Create("created", p9.WriteOnly, 0o4755, p9.NoUID, p9.NoGID)
	for _, err := range []error{created, chmod9P(walk9P(t, root, "file"), 0o4755), mknod(root, "c", p9.ModeCharacterDevice),
		mknod(root, "b", p9.ModeBlockDevice), mknod(root, "r", p9.ModeRegular|0o4755)} {
		equal[error](t, err, linux.EPERM)
	}
	must(t, mknod(root, "fifo", p9.ModeNamedPipe))
	equal(t, privileged(), "")

	root, _ = serve("9p", "--allow-dev").attach(t)
	must(t, mknod(root, "null", p9.ModeCharacterDevice))
	equal[error](t, chmod9P(walk9P(t, root, "file"), 0o4755), linux.EPERM)
	has(t, serve("sftp", "--allow-suid").sftp(t, "chmod 4755 file", "-chmod 666 null"), "Permission denied")
	has(t, privileged(), "file ")
	has(t, privileged(), "null ")
}

func (s *site) testMoveIntoQuota(t *testing.T) {
	for _, dir := range []string{"", "limited", "album", "album/sub", "large"} {
		mkdir(t, s.mount.Path("moves", dir))
	}
	s.limit(t, "/moves/limited", "--size", "2M")
	sh := s.serve(t, "sftp", "/moves")
	write(t, sh.path("album/sub/photo"), "photo")
	write(t, sh.path("large/film"), strings.Repeat("x", 6<<20))
	must(t, os.Link(sh.path("album/sub/photo"), sh.path("album/twin")))
	must(t, os.Symlink("../large", sh.path("album/link")))
	must(t, syscall.Mkfifo(sh.path("album/fifo"), 0o640))
	describe := func(dir string) string {
		return run(t, "sh", "-c", `find "$0" -printf '%P %y %m %n %T@ %l\n' | sort`, sh.path(dir))
	}
	album, large := describe("album"), describe("large")
	equal[error](t, syscall.Rename(sh.path("album"), sh.path("limited/album")), syscall.EXDEV)
	root, _ := s.serve(t, "9p", "/moves").attach(t)
	equal[error](t, root.RenameAt("album", walk9P(t, root, "limited"), "album"), linux.EXDEV)

	sh.sftp(t, "rename album limited/album")
	equal(t, describe("limited/album"), album)
	equal(t, run(t, "ls", "-A", sh.path("")), "large\nlimited\n")
	sh.sftp(t, "rename -l limited/album/twin twin")
	equal(t, read(t, sh.path("twin")), "photo")

	out, err := sh.trySFTP(t, "rename large limited/large")
	fails(t, out, err, "Failure")
	has(t, read(t, sh.log), "quota exceeded")
	equal(t, describe("large"), large)
	must(t, os.Chmod(sh.path("limited/album/sub"), 0o555))
	out, err = sh.trySFTP(t, "rename limited/album album")
	fails(t, out, err, "Permission denied")
	equal(t, run(t, "ls", "-A", sh.path("")), "large\nlimited\ntwin\n")
	equal(t, run(t, "ls", "-A", sh.path("limited")), "album\n")
	has(t, s.Do(t, "quota", "ls"), "/moves/limited")
}
