package window

import (
	stderrors "errors"
	"os"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/internal/base/pagemem"
	"dfs/tests/support/machine"
)

// TestHostErrors: what the host says of a file comes back with the file's name.
func TestHostErrors(t *testing.T) {
	v := &HostVolume{Dir: t.TempDir() + "/none", Direct: true}
	if _, err := v.Free(); !stderrors.Is(err, syscall.ENOENT) {
		t.Error("free of nothing:", err)
	}
	if _, err := v.Open("f", true); !stderrors.Is(err, syscall.ENOENT) {
		t.Error("open in nothing:", err)
	}
	v.Dir = t.TempDir()
	f, err := v.Open("f", true)
	if err != nil {
		t.Fatal(err)
	}
	of := f.(*osFile)
	_ = f.Close()
	for name, err := range map[string]error{
		"read": f.ReadAt(make([]byte, 10), 0), "write": f.WriteBuffers([][]byte{{1}}, 0), "vector": f.WriteBuffers([][]byte{{1}, {2}}, 0), "long": f.WriteLong(pagemem.Make(blockSize), 0),
		"punch": f.Punch(0, 10), "size": second(f.Size()), "grow": f.Grow(10), "sync": f.Sync(), "used": second(f.Used()), "medium": of.ReadMedium(pagemem.Make(blockSize), 0),
		"close": f.Close(),
	} {
		if err == nil {
			t.Errorf("%s of a closed file succeeds", name)
		}
	}
}

// TestShortWrite: a write of which the host takes only a part is an error.
func TestShortWrite(t *testing.T) {
	fd, err := unix.MemfdCreate("short", unix.MFD_ALLOW_SEALING|unix.MFD_CLOEXEC)
	if err != nil {
		machine.LeaveOut(t, "needs memfd_create(2): "+err.Error())
	}
	f := &osFile{f: os.NewFile(uintptr(fd), "short")}
	defer func() { _ = f.Close() }()
	const size = 2 << 20 // the host copies at most so much in one step
	if err := stderrors.Join(f.Grow(size), second(unix.FcntlInt(uintptr(fd), unix.F_ADD_SEALS, unix.F_SEAL_GROW))); err != nil {
		t.Fatal(err)
	}
	if err := f.WriteBuffers([][]byte{{1}, {2, 3}}, size-2); !stderrors.Is(err, syscall.EPERM) {
		t.Error("a write beyond the end of a file that cannot grow:", err)
	}
}

func second[A any](_ A, err error) error { return err }
