package lockserver

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// kernelLocks has a descriptor of one local file for each owner.
type kernelLocks []*os.File

func newKernelLocks(t *testing.T, owners int) (k kernelLocks) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	for range owners {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		k = append(k, f)
	}
	return k
}

var kernelLockTypes = map[FileLockType]int16{FileRead: unix.F_RDLCK, FileWrite: unix.F_WRLCK, FileUnlock: unix.F_UNLCK}

func kernelLockOf(l FileLock) unix.Flock_t {
	return unix.Flock_t{Type: kernelLockTypes[l.Type], Start: int64(l.Start), Len: int64(l.End - l.Start + 1)}
}

// serve returns whether the kernel grants a request, and the lock that it reports for a test.
func (k kernelLocks) serve(r FileRequest) (ok bool, found unix.Flock_t) {
	command := map[FileOp]int{FileSet: unix.F_OFD_SETLK, FileTest: unix.F_OFD_GETLK}[r.Op]
	found = kernelLockOf(r.Lock)
	err := unix.FcntlFlock(k[r.Lock.Owner].Fd(), command, &found)
	found.Pid = 0
	return err == nil, found
}

// TestFileTestReportsTheSameLockAsLinux sends random requests of several owners to the table and to the kernel.
func TestFileTestReportsTheSameLockAsLinux(t *testing.T) {
	const owners = 4
	now, random := time.Unix(1000, 0), rand.New(rand.NewPCG(1, 5))
	table, kernel := NewTable(TableOptions{}, 1, 1), newKernelLocks(t, owners)
	table.Expect(now, 1, 10*time.Second, false)
	stream := (&attacher{t: t, table: table}).attach(now, 1, Claims{})
	conflicts := 0
	for ref := range uint64(20_000) {
		start := random.Uint64N(60)
		lock := fileLock(random.Uint64N(owners), start, start+random.Uint64N(1<<random.IntN(7)), FileLockType(random.IntN(3)))
		r := FileRequest{Ref: ref, Op: FileSet, ID: 7, Lock: lock}
		if lock.Type != FileUnlock && random.IntN(2) == 0 {
			r.Op = FileTest
		}
		table.Files(1, stream, []FileRequest{r})
		got := repliesAfterDrains(table, 1, stream)[ref]
		ok, want := kernel.serve(r)
		if got.OK != ok || r.Op == FileTest && kernelLockOf(got.Lock) != want {
			t.Fatalf("the reply to %+v is %+v; Linux: %v, %+v", r, got, ok, want)
		}
		if r.Op == FileTest && want.Type != unix.F_UNLCK {
			conflicts++
		}
	}
	if conflicts < 1000 {
		t.Errorf("only %d tests have found a lock", conflicts)
	}
}
