package away

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/vocab/lockstate"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

// A mapping without a descriptor is unmapped in a gap that outlasts --quorum-wait.
func TestUnmapInALongGap(t *testing.T) {
	tier.Long(t)
	const size = 64 << 10
	s := startSite(t)
	s.laptop = s.Mount("--lease", laptopLease.String(), "--quorum-wait", "5s")
	old := strings.Repeat("o", size)
	s.writeSynced(s.desktop, "mapped", old)
	f, err := os.OpenFile(s.laptop.Path("mapped"), os.O_RDWR, 0)
	must(t, err)
	mapping, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED|unix.MAP_POPULATE)
	must(t, err)
	must(t, f.Close())
	restore := s.cutLink()
	copy(mapping, "new")
	must(t, unix.Munmap(mapping))
	s.awaitSession(lockstate.Absent)
	time.Sleep(10 * time.Second) // the gap
	restore()
	s.awaitSession(lockstate.Active)
	s.laptop.Sync()
	for _, m := range []*harness.Mount{s.laptop, s.desktop} {
		if got := expect.ReadFile(t, m.Path("mapped")); got != "new"+old[3:] {
			t.Errorf("%s has %.10q", m.Dir, got)
		}
	}
}

// An open, unlinked file outlasts a fence and the collector's grace period, until a writer needs its space.
func TestScratchFileOutlastsASleep(t *testing.T) {
	tier.Long(t)
	s := startSite(t, "work")
	// In a real sleep the guard stops too. Here it would continue the stopped process if any request waited.
	s.laptop = s.Mount("--lease", laptopLease.String(), "--blkdev=false")
	s.Run("quota", "set", "/work", "--size", "1M")
	content := strings.Repeat("s", 700<<10)
	s.writeSynced(s.laptop, "work/scratch", content)
	// os.File would be closed in each new process, which waits for the sleeping mount.
	read := s.openElsewhere("work/scratch")
	must(t, os.Remove(s.laptop.Path("work/scratch")))
	sleepAndFence := func(d time.Duration, name string) (wake func()) {
		s.writeSynced(s.laptop, name+"-laptop", "")
		s.laptop.Sync()
		wake = s.sleep()
		s.awaitSession(lockstate.Absent)
		s.writeSynced(s.desktop, name+"-desktop", "")
		s.checkFenced()
		time.Sleep(d)
		return wake
	}
	sleepAndFence(70*time.Second, "work/first")()
	if got, err := read(); err != nil || got != content {
		t.Fatalf("the scratch file has %d bytes: %v", len(got), err)
	}
	wake := sleepAndFence(35*time.Second, "work/second")
	defer wake()
	harness.Eventually(t, patience, "the scratch file's space", func() bool {
		err := os.WriteFile(s.desktop.Path("work/large"), []byte(content), 0o666)
		t.Log("a write that needs the space:", err)
		return err == nil
	})
}

// openElsewhere has another process keep a file of the laptop open.
func (s *site) openElsewhere(path string) (read func() (string, error)) {
	f, err := os.Open(s.laptop.Path(path))
	must(s.t, err)
	defer f.Close()
	holder := exec.CommandContext(s.t.Context(), "sleep", "600")
	holder.Stdin = f
	must(s.t, holder.Start())
	s.t.Cleanup(func() { _ = holder.Wait() })
	return func() (string, error) {
		data, err := os.ReadFile(fmt.Sprintf("/proc/%d/fd/0", holder.Process.Pid))
		return string(data), err
	}
}
