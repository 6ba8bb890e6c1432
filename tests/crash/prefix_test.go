package crash

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

func randomBytes(n int) []byte {
	data := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

// wantPrefix returns the size of the file.
func wantPrefix(t *testing.T, path string, data []byte) int {
	t.Helper()
	got, err := os.ReadFile(path)
	if err != nil || !bytes.HasPrefix(data, got) {
		t.Errorf("the %d bytes of %s are no prefix of the source: %v", len(got), filepath.Base(path), err)
	}
	return len(got)
}

func waitSize(t *testing.T, path string, size int64) {
	t.Helper()
	harness.Eventually(t, time.Minute, path+" to grow", func() bool {
		info, err := os.Stat(path)
		return err == nil && info.Size() >= size
	})
}

func TestPausedCopiesLeavePrefixes(t *testing.T) {
	tier.Long(t)
	const before = 2 << 20 // bytes of each copy
	data := randomBytes(before + 4<<20)
	for name, options := range map[string]harness.Options{"store": {Nodes: 1}, "pool": {Pool: &harness.Pool{}}} {
		t.Run(name, func(t *testing.T) {
			c := harness.Start(t, options)
			frozen, other := c.Mount("--lease", "3s"), c.Mount()
			var files []*os.File
			for i := range 4 {
				f, err := os.Create(frozen.Path(fmt.Sprint(i)))
				expect.NoError(t, err)
				defer f.Close()
				files = append(files, f)
			}
			frozen.Sync()
			for _, part := range [][]byte{data[:before-8192], data[before-8192 : before]} { // the tails fill no record
				for _, f := range files {
					if _, err := f.Write(part); err != nil {
						t.Fatal(err)
					}
				}
			}
			frozen.Process().Signal(syscall.SIGSTOP)
			defer frozen.Process().Signal(syscall.SIGCONT)
			wantPrefix(t, other.Path("0"), data) // waits until the lease is over
			var copies []*returned
			for _, f := range files {
				thread := make(chan int)
				copies = append(copies, beside(func() error {
					runtime.LockOSThread()
					defer runtime.UnlockOSThread()
					thread <- syscall.Gettid()
					_, err := f.Write(data[before:])
					return errors.Join(err, f.Sync())
				}))
				id := <-thread
				harness.Eventually(t, time.Minute, "a write to wait", func() bool { return harness.WaitsInFUSE(id) })
			}
			frozen.Process().Signal(syscall.SIGCONT)
			for i, running := range copies {
				err := running.wait(t, "a copy to end")
				if size := wantPrefix(t, other.Path(fmt.Sprint(i)), data); size < len(data) && !errors.Is(err, syscall.EIO) {
					t.Errorf("copy %d ended after %d bytes with %v", i, size, err)
				}
			}
		})
	}
}

func TestInterruptedCpLeavesAPrefix(t *testing.T) {
	tier.Long(t)
	c := harness.Start(t, harness.Options{Nodes: 1})
	m, data, dir := c.Mount(), randomBytes(32<<20), t.TempDir()
	source := filepath.Join(dir, "source")
	expect.NoError(t, errors.Join(os.WriteFile(source, data, 0o644), os.Chmod(m.Dir, 0o777)))
	for i, signal := range slices.Repeat([]syscall.Signal{syscall.SIGINT, syscall.SIGKILL}, 3) {
		name := fmt.Sprint("copy", i)
		cp := harness.StartProcess(t, filepath.Join(dir, "log"), harness.Binary(t),
			"cp", "--cluster", c.Addresses(), source, "dfs:/"+name)
		waitSize(t, m.Path(name), 12<<20)
		cp.Signal(signal)
		if !cp.Wait(time.Minute) {
			t.Fatalf("dfs cp outlives %v", signal)
		}
		wantPrefix(t, m.Path(name), data)
		c.Run("cp", "--update", source, "dfs:/"+name)
		if size := wantPrefix(t, m.Path(name), data); size != len(data) {
			t.Errorf("after %v, --update leaves %d bytes", signal, size)
		}
	}
	c.Run("cp", source, "dfs:/whole")
	if size := wantPrefix(t, m.Path("whole"), data); size != len(data) {
		t.Errorf("a whole copy has %d bytes", size)
	}
}
