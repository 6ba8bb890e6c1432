package device

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/blockstore/device/internal/window"
)

// errnoVolume reports a dead page with errno when it is read past the host's cache. Through the cache it is EIO.
type errnoVolume struct {
	window.Volume
	errno syscall.Errno
}

type errnoFile struct {
	window.File
	errno syscall.Errno
}

func (v errnoVolume) Open(name string, create bool) (window.File, error) {
	f, err := v.Volume.Open(name, create)
	if err != nil {
		return nil, err
	}
	return errnoFile{f, v.errno}, nil
}

func (f errnoFile) ReadMedium(p []byte, off int64) error {
	err := f.File.ReadMedium(p, off)
	if errors.Is(err, errFault) {
		return &os.PathError{Op: "read", Path: "data", Err: f.errno}
	}
	return err
}

// With O_DIRECT, Linux reports a bad sector as ENODATA (BLK_STS_MEDIUM) and a failed integrity check as EILSEQ
// (BLK_STS_PROTECTION). Either costs one block: the scrub lists it and goes on, and a repair replaces it.
func TestMediumErrors(t *testing.T) {
	for _, errno := range []syscall.Errno{syscall.EIO, syscall.ENODATA, syscall.EILSEQ} {
		t.Run(unix.ErrnoName(errno), func(t *testing.T) {
			vol := newFakeVolume(1)
			d := mustOpen(t, t.TempDir(), errnoVolume{vol, errno})
			d.EndRedo()
			mustApply(t, d, whole(5, 0, 3, 1))
			mustCheckpoint(t, d, "")
			vol.files[fileName(window.Small, 0, "data")].dead = map[int64]bool{1: true}
			bad, _, err := d.ScrubNext(nil, 10)
			if err != nil || len(bad) != 1 || bad[0].Block != 1 {
				t.Fatalf("scrub: damaged blocks %+v, error %v; want block 1 and no error", bad, err)
			}
			if done, err := d.Repair(bad[0], filled(1), true); !done || err != nil {
				t.Fatalf("repair: done %v, error %v", done, err)
			}
			wantBlock(t, d, 5, 1, filled(1))
		})
	}
}
