package rot

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// A write that finds no room for all of it tells how much it wrote: the file holds just that, through the page cache, past it and at the end
// of the file, through a mount and through a thin client's.
func TestShortWrites(t *testing.T) {
	tier.Long(t)
	// Eight writes of 255 blocks, and room for two steps of the next one.
	c := harness.Start(t, harness.Options{Args: []string{"--capacity", "8760K", "--allow-ids", "all"}})
	for name, m := range map[string]*harness.Mount{"mount": c.Mount(), "thin": c.Mount("--via")} {
		for how, flags := range map[string]int{"cached": 0, "direct": syscall.O_DIRECT, "append": os.O_APPEND} {
			t.Run(fmt.Sprint(name, " ", how), func(t *testing.T) {
				harness.Eventually(t, patience, "the space of the last file to be free", func() bool { // that may be in the background
					var st syscall.Statfs_t
					must(t, syscall.Statfs(m.Dir, &st))
					return st.Bavail >= 8*255+2*64
				})
				path := m.Path(name + how)
				f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|flags, 0o644)
				must(t, err)
				defer func() { must(t, os.Remove(path)); m.Sync() }()
				defer func() { must(t, f.Close()) }()
				written, short := fillFile(t, f)
				if !short && (name != "mount" || how != "direct") { // there the kernel takes back what was written, and tells ENOSPC
					t.Error("no write was short")
				}
				info, err := f.Stat()
				must(t, err)
				if info.Size() != int64(written) {
					t.Errorf("the file has %d bytes, %d were written", info.Size(), written)
				}
			})
		}
	}
}

// A write past the page cache that finds no room does not cut off what another mount has made durable since this one saw the file: the kernel takes it
// back by a truncation to the size that it knows. So does that of a thin client's mount.
func TestFailedWriteCutsNothingElse(t *testing.T) {
	tier.Long(t)
	t.Run("mount", func(t *testing.T) { failedWrites(t) })
	t.Run("thin", func(t *testing.T) { failedWrites(t, "--via") })
}

func failedWrites(t *testing.T, how ...string) {
	const size = 100 << 20
	c := harness.Start(t, harness.Options{Args: []string{"--capacity", "8760K", "--allow-ids", "all"}})
	a, b := c.Mount(how...), c.Mount()
	async := harness.NewAIO(t)
	writeAsync := func(f *os.File, data []byte) error { _, err := async.Write(int(f.Fd()), data, 0); return err }
	writes := map[int]func(f *os.File, data []byte) error{
		syscall.O_DIRECT: func(f *os.File, data []byte) error { _, err := syscall.Pwrite(int(f.Fd()), data, size); return err },
		syscall.O_APPEND: writeAsync, // opened so, it goes past the cache by itself
	}
	ours, theirs := map[int]*os.File{}, map[int]*os.File{}
	for flag := range writes {
		name := fmt.Sprint(flag)
		must(t, os.WriteFile(a.Path(name), aligned(4096), 0o644))
		var err error
		ours[flag], err = os.OpenFile(a.Path(name), os.O_RDWR|flag, 0)
		must(t, err)
		defer ours[flag].Close()
		theirs[flag], err = os.OpenFile(b.Path(name), os.O_RDWR, 0)
		must(t, err)
		defer theirs[flag].Close()
		_, err = theirs[flag].WriteAt(aligned(4096), size-4096)
		must(t, err)
		must(t, theirs[flag].Sync())
	}
	must(t, writeAsync(ours[syscall.O_APPEND], aligned(4096))) // behind theirs; the kernel takes it to be behind what it knows
	must(t, ours[syscall.O_APPEND].Sync())
	want := map[int]int64{syscall.O_DIRECT: size, syscall.O_APPEND: size + 4096}
	filler, err := os.Create(b.Path("filler"))
	must(t, err)
	defer filler.Close()
	fillFile(t, filler)
	for flag, write := range writes {
		if err := write(ours[flag], aligned(255*4096)); err == nil {
			t.Errorf("%#x: a write to a full store succeeds", flag)
		}
		wantSize(t, fmt.Sprintf("%#x: after a failed write", flag), theirs[flag], want[flag])
		must(t, ours[flag].Truncate(4096))
		wantSize(t, fmt.Sprintf("%#x: after a truncation", flag), theirs[flag], 4096)
	}
}

func wantSize(t *testing.T, when string, f *os.File, want int64) {
	t.Helper()
	info, err := f.Stat()
	must(t, err)
	if info.Size() != want {
		t.Errorf("%s the file has %d bytes, want %d", when, info.Size(), want)
	}
}

// fillFile writes to f until it is told that the store is full, and returns how many bytes it was told that it wrote, and whether the last
// write was short.
func fillFile(t *testing.T, f *os.File) (written int, short bool) {
	t.Helper()
	data := aligned(255 * 4096)
	for {
		n, err := syscall.Write(int(f.Fd()), data)
		if err != nil {
			if !errors.Is(err, syscall.ENOSPC) {
				t.Errorf("after %d bytes: %v, want ENOSPC", written, err)
			}
			return written, short
		}
		written += n
		short = n < len(data)
	}
}

// aligned is a buffer of n bytes as O_DIRECT wants it, none of them zero.
func aligned(n int) []byte {
	b := harness.Aligned(n)
	copy(b, bytes.Repeat([]byte{7}, n))
	return b
}
