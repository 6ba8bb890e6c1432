package disk_test

import (
	"syscall"
	"testing"

	"dfs/internal/base/errors"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/support/pooltest"
)

// limited is a file in a ZFS dataset that has a quota.
type limited struct {
	disk.File
	reached *bool
}

func (f limited) WriteAt(p []byte, off int64) error {
	if *f.reached {
		return syscall.EDQUOT
	}
	return f.File.WriteAt(p, off)
}

func TestADiskAtItsQuotaIsFullAndHasNotFailed(t *testing.T) {
	var reached bool
	wrap := func(_ string, f disk.File) disk.File { return limited{f, &reached} }
	r := newRig(t, &pooltest.Wrapped{Machine: newMounts(), Wrap: wrap}, "/d")
	reached = true
	r.fails(r.put(0, slot.Full, 1), errors.KindNoSpace)
	r.fails(r.SaveScrub(t.Context(), disk.ScrubPosition{}), errors.KindNoSpace)
	r.ok(r.Status().Failure)
	reached = false
	r.ok(r.put(0, slot.Full, 1))
}
