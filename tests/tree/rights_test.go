package tree

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/internal/vocab/withheld"
	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

var (
	alice = &fs.Caller{UID: 1000, GID: 1000}
	bob   = &fs.Caller{UID: 1001, GID: 1001, Groups: []uint32{50}}
)

// shellAs runs a script in dir, and returns its output.
func shellAs(dir, script string, privileges ...string) (string, error) {
	cmd := exec.Command("setpriv", append(privileges, "sh", "-ec", script)...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func namesIn(dir string) (names []string, _ error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

// oldUses returns the ways to read the files of TestTakenRights.
func oldUses(old string) map[string]func() error {
	return map[string]func() error{
		"content": func() error { return tryOpen(old + "/open/secret") },
		"ACL":     func() error { return tryOpen(old + "/open/listed") },
		"stat":    func() error { return unix.Stat(old+"/closed/file", &unix.Stat_t{}) },
		"below":   func() error { return tryOpen(old + "/closed/sub/file") },
		"listing": func() error { _, err := namesIn(old + "/closed"); return err },
		"target":  func() error { _, err := os.Readlink(old + "/closed/link"); return err },
		"xattr":   func() error { _, err := unix.Getxattr(old+"/open/secret", "user.k", nil); return err },
		"folder's xattr": func() error {
			_, err := unix.Getxattr(old+"/closed", "user.k", nil)
			if errors.Is(err, unix.ENODATA) {
				return unix.EACCES
			}
			return err
		},
	}
}

// Root and the owner use each file first, so that the kernel has cached all that it may.
func TestTakenRights(t *testing.T) {
	tier.Long(t)
	c := startCluster(t)
	letOthersIn(t, c.Dir)
	writer := c.Mount()
	must(t, os.Chown(writer.Dir, int(alice.UID), int(alice.GID)))
	change := func(script string, privileges ...string) {
		if out, err := shellAs(writer.Dir, script, privileges...); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	change(`umask 022; mkdir -p open closed/sub; ln -s target closed/link
		touch open/public open/secret open/listed open/team closed/file closed/sub/file
		setfattr -n user.k -v v open/secret closed; chmod 640 open/listed open/team
		chown -hR 1000:1000 open closed; chgrp 50 open/team; setfacl -m u:1001:r open/listed`)
	c.Run("snapshot", "create", "old")
	mounts := map[string]*harness.Mount{"writer": writer, "full": c.Mount(), "thin": c.Mount("-o", "via"),
		"idmap": c.Mount("-o", "idmap")}
	useAll := func(who *fs.Caller, want error, names string) {
		t.Helper()
		for kind, m := range mounts {
			old := m.Path(".dfs/snapshots/old")
			for what, use := range oldUses(old) {
				wantError(t, kind+": "+what, as(who, use), want)
			}
			must(t, as(who, func() error {
				got, err := namesIn(old + "/open")
				if strings.Join(got, " ") != names {
					t.Errorf("%s: user %d lists %q, %v", kind, who.UID, got, err)
				}
				return tryOpen(old + "/open/team")
			}))
		}
	}
	useAll(bob, nil, "listed public secret team")
	held, err := unix.Open(writer.Path(".dfs/snapshots/old/open/secret"), unix.O_PATH|unix.O_CLOEXEC, 0)
	must(t, err)
	defer func() { must(t, unix.Close(held)) }()

	change("chmod go= closed open/secret; setfacl -x u:1001 open/listed")
	for range 3 {
		useAll(&fs.Caller{}, nil, "listed public secret team")
		useAll(alice, nil, "listed public secret team")
		useAll(bob, unix.EACCES, "public team "+withheld.Name)
		time.Sleep(time.Second) // the kernel may cache the listing of a directory only once that has rested
	}
	for kind, m := range mounts {
		out, err := shellAs(m.Path(".dfs/snapshots/old/open"), "tar cf - . >/dev/null", "--reuid=1001", "--regid=1001", "--groups=50")
		if err == nil || !strings.Contains(out, withheld.Name) {
			t.Errorf("%s: a copy of a part of a folder gives %q, %v", kind, out, err)
		}
	}
	wantError(t, "an open without a lookup", as(bob, func() error { return tryOpen(fdPath(held)) }), unix.EACCES)

	out, err := shellAs(writer.Path(".dfs/snapshots/old"), "cat closed/file open/secret; ls closed", "--reuid=1001",
		"--regid=1001", "--clear-groups", "--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search")
	if out != "file\nlink\nsub" {
		t.Errorf("a backup program with CAP_DAC_READ_SEARCH gets %q, %v", out, err)
	}
}
