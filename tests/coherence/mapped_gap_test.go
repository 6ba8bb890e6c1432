package coherence

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/soak"
)

// testWritesBeyondTheEnd has two mounts write one record each at the end of a file, in turn and without a stat. So each
// write begins beyond its kernel's size. Another task keeps the last page of the second mount dirty through a mapping.
func testWritesBeyondTheEnd(t *testing.T, dirs []string) {
	runtime.LockOSThread() // the stores come from another task than the writes
	defer runtime.UnlockOSThread()
	record, there := strings.Repeat("r", sizeRaceRecord), filepath.Join(dirs[0], "log")
	must(t, os.WriteFile(there, []byte(record), 0o644))
	fds := []int{openUntilEnd(t, there, unix.O_WRONLY), openUntilEnd(t, filepath.Join(dirs[1], "log"), unix.O_RDWR)}
	mapping, err := unix.Mmap(fds[1], 0, sizeRaceMax, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	must(t, err)
	ctx, stop := context.WithTimeout(t.Context(), raceTime())
	defer stop()
	r := &sizeRace{t: t, ctx: ctx}
	r.acknowledged.Store(sizeRaceRecord)
	r.repeat("mapped store", func(size int64) error {
		return touchMapping(func() error {
			mapping[size-1] = 'm'
			return nil
		})
	})
	for turn := 0; ctx.Err() == nil && r.acknowledged.Load() < sizeRaceMax-sizeRaceRecord; turn++ {
		if err := pwrite(fds[turn%2], record, r.acknowledged.Load()); err != nil {
			t.Error(err)
			stop()
		}
		r.acknowledged.Add(sizeRaceRecord)
		time.Sleep(time.Duration(turn%3) * 200 * time.Microsecond)
	}
	r.tasks.Wait()
	must(t, unix.Munmap(mapping))

	final, err := os.ReadFile(there)
	must(t, err)
	soak.Figures(t, "%d records", len(final)/sizeRaceRecord)
	if zeros := bytes.Count(final, []byte{0}); zeros > 0 || int64(len(final)) != r.acknowledged.Load() {
		t.Errorf("the file has %d of %d bytes, and %d of them are zeros", len(final), r.acknowledged.Load(), zeros)
	}
}
