package coherence

import (
	"fmt"
	"os/exec"
	"testing"

	"dfs/tests/support/machine"
)

// testLockAfterClose runs in a process of its own, because a fork in this one would keep closed descriptors open.
func (w *world) testLockAfterClose(t *testing.T, dirs []string) {
	machine.Need(t, machine.Program("python3"))
	const script = `
import fcntl, os, struct, sys
whole = struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0)
def ofd(fd): fcntl.fcntl(fd, fcntl.F_OFD_SETLK, whole)
def flock(fd): fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
held = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
for lock in [ofd] * int(sys.argv[2]) + [flock] * int(sys.argv[2]):
    fd = os.open(sys.argv[1], os.O_RDWR)
    os.close(held)
    lock(held := fd)
`
	for i, dir := range dirs {
		cmd := exec.Command("python3", "-c", script, fmt.Sprint(dir, "/", i), fmt.Sprint(w.share.of(500)))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", dir, err, out)
		}
	}
}

// testLockElsewhereAfterClose passes a lock between two mounts by closing its descriptor. The next descriptor is open
// already, so that the request follows the close at once.
func (w *world) testLockElsewhereAfterClose(t *testing.T, dirs []string) {
	machine.Need(t, machine.Program("python3"))
	const script = `
import fcntl, os, struct, sys
whole = struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0)
def ofd(fd): fcntl.fcntl(fd, fcntl.F_OFD_SETLK, whole)
def flock(fd): fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
def test(fd):
    assert struct.unpack_from("h", fcntl.fcntl(fd, fcntl.F_OFD_GETLK, whole))[0] == fcntl.F_UNLCK
    ofd(fd)
held = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
for i, lock in enumerate(f for f in (ofd, test, flock) for _ in range(int(sys.argv[3]))):
    fd = os.open(sys.argv[2 - i % 2], os.O_RDWR)
    os.close(held)
    lock(held := fd)
`
	cmd := exec.Command("python3", "-c", script, dirs[0]+"/lock", dirs[1]+"/lock", fmt.Sprint(w.share.of(400)))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
