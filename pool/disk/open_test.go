package disk_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"dfs/pool/disk"
)

// slowMachine holds a directory's lock for a second before Open returns.
type slowMachine struct{ disk.OS }

func (m slowMachine) Open(path string) (disk.Dir, error) {
	defer time.Sleep(time.Second)
	return m.OS.Open(path)
}

func TestACancelledOpenUnlocksTheDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := disk.Open(ctx, slowMachine{}, dir, ""); err == nil {
			t.Fatal("the open was not cancelled")
		}
		newRig(t, disk.OS{}, dir)
	})
}
