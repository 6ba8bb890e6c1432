package recipes

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"dfs/tests/harness"
)

// The account exists on every Debian system. Its Samba password exists only in the tests' mount namespace.
const smbUser, smbPassword = "daemon", "for-the-test"

type smbclient struct{}

func (smbclient) do(command string, flags ...string) (string, error) {
	return run("", "smbclient", append(flags, "//127.0.0.1/shared", "-U", smbUser+"%"+smbPassword, "-c", command)...)
}

func (c smbclient) read(name string) (string, error) { return c.do("get "+name+" -", "-E") }

func (c smbclient) list() (string, error) { return c.do("ls") }

func (c smbclient) upload(local, name string) error {
	_, err := c.do(fmt.Sprintf("put %q %q", local, name))
	return err
}

func (s site) testSamba(t *testing.T) {
	example(t, "/etc/samba/smb.conf")
	cover(t, "/var/lib/samba", "/var/cache/samba", "/var/log/samba")
	must(t, os.Mkdir("/var/lib/samba/private", 0o700))
	must(t, os.Mkdir("/run/samba", 0o755))
	_, err := run(strings.Repeat(smbPassword+"\n", 2), "smbpasswd", "-s", "-a", smbUser)
	must(t, err)
	serve(t, "445", "smbd", "--foreground", "--no-process-group", "--debug-stdout")

	c := smbclient{}
	t.Run("reads at once", func(t *testing.T) { s.readsAtOnce(t, c) })
	t.Run("links", func(t *testing.T) { s.confines(t, c) })
	t.Run("failover", func(t *testing.T) { s.uploadsThroughFailover(t, c, "by-smb", largeFile) })
	t.Run("previous versions", s.previousVersions)
	t.Run("no guests", func(t *testing.T) {
		if out, _ := run("", "smbclient", "//127.0.0.1/shared", "-U%", "-c", "ls"); !strings.Contains(out, "DENIED") {
			t.Errorf("a guest gets %q", out)
		}
	})
	t.Run("oplocks", s.oplocks)
	t.Run("household", s.household)
}

func (s site) previousVersions(t *testing.T) {
	c, kinds := smbclient{}, []string{"hourly", "daily", "weekly", "manual"}
	mkdir(t, s.path("papers"))
	write(t, s.other.Path("outside"), "private")
	must(t, os.Symlink("../../outside", s.path("papers/out")))
	write(t, s.path("papers/foreign"), "root's")
	write(t, s.path("papers/deleted"), "")
	_, err := run("", "chown", smbUser, s.path("papers/deleted"))
	must(t, err)
	for _, kind := range kinds {
		write(t, s.path("papers/report"), kind)
		write(t, s.path("papers/deleted"), kind)
		if kind == "manual" {
			s.Do(t, "snapshot", "create", kind)
		} else {
			s.Do(t, "snapshot", "schedule", "--"+kind, "2")
		}
		harness.Eventually(t, patience, "the "+kind+" snapshot", func() bool {
			return strings.Contains(s.Do(t, "snapshot", "ls"), kind)
		})
	}
	write(t, s.path("papers/report"), "live")
	must(t, os.Remove(s.path("papers/deleted")))
	must(t, os.Remove(s.path("papers/foreign")))

	info, err := c.do("allinfo papers/report")
	must(t, err)
	versions := regexp.MustCompile(`(?m)^@GMT-[-.\d]+`).FindAllString(info, -1)
	var got []string
	for _, version := range slices.Backward(versions) {
		content, err := c.read(version + "/papers/report")
		must(t, err)
		got = append(got, content)
	}
	// An hour that begins during the test adds a version.
	got = slices.DeleteFunc(slices.Compact(got), func(content string) bool { return content == "live" })
	if !slices.Equal(got, kinds) {
		t.Fatalf("the versions have %q, want %q:\n%s", got, kinds, info)
	}
	oldest := versions[len(versions)-1]
	wantRead(t, c, oldest+"/papers/deleted", "hourly")
	if got, err := c.read(oldest + "/papers/foreign"); err == nil {
		t.Errorf("a user reads another's deleted file: %q", got)
	}
	if got, err := c.read(oldest + "/papers/out"); err == nil {
		t.Errorf("a link in a snapshot leads out of the share: %q", got)
	}
	if c.upload(s.other.Path("outside"), oldest+"/papers/report") == nil {
		t.Error("a previous version was overwritten")
	}
	wantRead(t, c, "papers/report", "live")
}

// holdOplock opens a file and asks for a batch oplock, which smbclient cannot do. After a write on the other mount, the
// script prints what the handle reads and which oplock the client holds.
const holdOplock = `
import pathlib, subprocess, sys
from samba import credentials
from samba.samba3 import libsmb_samba_internal as libsmb, param
settings = param.get_context()
settings.load("/etc/samba/smb.conf")
user = credentials.Credentials()
user.guess(settings)
user.parse_string(sys.argv[1])
share = libsmb.Conn("127.0.0.1", "shared", settings, user)
file = pathlib.Path(sys.argv[2])
handle = share.create(file.name, CreateFlags=6, DesiredAccess=1, ShareAccess=7)
share.read(handle, 0, 3)
file.write_text("new")
print(share.read(handle, 0, 3), flush=True)
subprocess.run(["smbstatus", "--locks"], check=True)
share.close(handle)
`

// oplocks checks that the example grants none, and why: another mount's write does not break an oplock.
func (s site) oplocks(t *testing.T) {
	config := read(t, "/etc/samba/smb.conf")
	for _, c := range []struct{ setting, want string }{{"", " NONE "}, {"oplocks = yes\n", "BATCH"}} {
		write(t, "/etc/samba/smb.conf", config+c.setting) // each connection reads the file again
		write(t, s.path("held"), "old")
		out, err := run(holdOplock, "/usr/bin/python3", "-", smbUser+"%"+smbPassword, s.path("held"))
		if err != nil || !strings.Contains(out, "b'new'") || !strings.Contains(out, c.want) {
			t.Errorf("with %q: want the new content and the oplock %q, got %v:\n%s", c.setting, c.want, err, out)
		}
	}
}
