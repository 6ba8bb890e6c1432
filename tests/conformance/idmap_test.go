package conformance

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

// The ids of a container, as the host sees them.
const firstShifted, shiftedIDs = 100000, 65536

var (
	// containerMap is the mapping of Incus's shift=true: the container's root writes files that root owns.
	containerMap = []syscall.SysProcIDMap{{ContainerID: 0, HostID: firstShifted, Size: shiftedIDs}}
	// inverseMap lets the scripts keep their ids, and stores their files with shifted ones.
	inverseMap = []syscall.SysProcIDMap{{ContainerID: firstShifted, HostID: 0, Size: shiftedIDs}}
)

// idMappedViews compares a mount with the option idmap with ext4, through views with and without a mapping.
func idMappedViews(t *testing.T, c *harness.Cluster, other *harness.Mount) {
	machine.Need(t, hasFUSEIDMap)
	m := c.Mount("-o", "idmap")
	compare(t, m, "unmapped-xattrs", xattrs)
	for _, name := range []string{"setid", "sticky", "groups", "xattrs", "acls"} {
		compareMapped(t, m, "mapped-"+name, inverseMap, attrScripts[name])
	}
	compareMapped(t, m, "container", containerMap, asContainerRoot)
	t.Run("new owner", func(t *testing.T) { ownerChangedElsewhere(t, m, other) })
	m.Unmount()
}

func hasFUSEIDMap() error {
	release, _ := os.ReadFile("/proc/sys/kernel/osrelease")
	var major, minor int
	if _, err := fmt.Sscanf(string(release), "%d.%d", &major, &minor); err != nil || major*100+minor < 612 {
		return errors.New("needs Linux 6.12")
	}
	return nil
}

// compareMapped is compare through a view with mapped ids. It also compares the owners and ACLs that are stored.
func compareMapped(t *testing.T, m *harness.Mount, name string, ids []syscall.SysProcIDMap, f func(*script)) {
	t.Run(name, func(t *testing.T) {
		transcript := func(dir string) []string {
			root := ids[0].ContainerID
			expect.NoError(t, errors.Join(os.Mkdir(dir, 0), os.Chown(dir, root, root), os.Chmod(dir, 0o777)))
			lines := run(t, mappedView(t, dir, ids), f)
			return append(lines, run(t, dir, func(s *script) { s.shell(nil, "find . ! -type l | sort | xargs getfacl -n") })...)
		}
		want, got := transcript(filepath.Join(localDir(t), name)), transcript(m.Path(name))
		for i := range max(len(want), len(got)) {
			if at(want, i) != at(got, i) {
				t.Errorf("local: %s\n        mount: %s", at(want, i), at(got, i))
			}
		}
		if slices.ContainsFunc(want, func(line string) bool { return strings.HasPrefix(line, shellFailed) }) {
			t.Errorf("the script fails on ext4:\n%s", strings.Join(want, "\n"))
		}
	})
}

// mappedView returns the path of a detached mount of dir with mapped ids.
func mappedView(t *testing.T, dir string, ids []syscall.SysProcIDMap) string {
	holder := exec.Command("sleep", "60")
	holder.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER, UidMappings: ids, GidMappings: ids}
	expect.NoError(t, holder.Start())
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/user", holder.Process.Pid))
	_ = holder.Process.Kill()
	_ = holder.Wait()
	expect.NoError(t, err)
	defer namespace.Close()
	view, err := unix.OpenTree(unix.AT_FDCWD, dir, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	expect.NoError(t, err)
	t.Cleanup(func() { unix.Close(view) })
	attr := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_IDMAP, Userns_fd: uint64(namespace.Fd())}
	if err := unix.MountSetattr(view, "", unix.AT_EMPTY_PATH, &attr); err != nil {
		t.Fatalf("mount_setattr: %v", err)
	}
	return fmt.Sprintf("/proc/self/fd/%d", view)
}

const shellFailed = "the shell has failed: "

// shell notes the output of a shell script.
func (s *script) shell(attr *syscall.SysProcAttr, text string) {
	cmd := exec.Command("sh", "-ec", text)
	cmd.SysProcAttr = attr
	out, err := cmd.CombinedOutput()
	s.lines = append(s.lines, strings.Split(string(out), "\n")...)
	if err != nil {
		s.note("%s%v", shellFailed, err)
	}
}

func asContainerRoot(s *script) {
	s.shell(&syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER, UidMappings: containerMap, GidMappings: containerMap,
		GidMappingsEnableSetgroups: true, Credential: &syscall.Credential{}}, `
		mkdir -m 1777 tmp; echo text >tmp/theirs; chown 7:8 tmp/theirs; chmod 2750 tmp/theirs; touch -d @1 tmp/theirs
		setfacl -m u:9:r tmp/theirs; setfacl -d -m g:10:rw tmp; touch tmp/gone; chown 7 tmp/gone; rm tmp/gone
		setpriv --reuid 9 --regid 9 --clear-groups sh -c 'cat tmp/theirs; touch tmp/mine; chmod 0 tmp/theirs; rm -f tmp/theirs' || true
		getfacl -n tmp tmp/theirs tmp/mine`)
	s.op("O_TMPFILE by an unmapped user", func() error {
		fd, err := unix.Open(".", unix.O_TMPFILE|unix.O_RDWR, 0o600)
		unix.Close(fd)
		return err
	}())
}

// ownerChangedElsewhere calls chmod while the kernel still has the former owner of a file.
func ownerChangedElsewhere(t *testing.T, m, other *harness.Mount) {
	const former, next = 1111, 2222
	got := run(t, m.Dir, func(s *script) {
		s.file("given", "", 0o644)
		s.op("chown", unix.Chown("given", former, former))
		fd := s.open("given", unix.O_RDONLY, 0)
		defer unix.Close(fd)
		s.op("chown", unix.Chown(other.Path("given"), next, next))
		s.as(former, former, nil, func() {
			s.op("fchmod", unix.Fchmod(fd, 0o666))
			s.op("chmod", unix.Chmod("given", 0o666))
		})
		s.as(next, next, nil, func() { s.op("chmod", unix.Chmod("given", 0o600)) })
	})
	if want := []string{"chown: OK", "chown: OK", "fchmod: ESTALE", "chmod: EPERM", "chmod: OK"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
