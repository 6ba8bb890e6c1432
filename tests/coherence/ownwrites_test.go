package coherence

import (
	"bytes"
	"os"
	"regexp"
	"strconv"
	"syscall"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// TestOwnWritesKeepPages: a large file stays in the page cache while its mount writes to it. The mount still shows every
// new mtime, and what another mount writes, also if that happens while the first one is stopped.
func TestOwnWritesKeepPages(t *testing.T) {
	tier.Long(t)
	const size, block = 4 << 20, 4096
	c := harness.Start(t, harness.Options{Nodes: 1})
	c.WaitReady()
	a, b := c.Mount("--lease", pausedLease.String()), c.Mount()
	must(t, os.WriteFile(a.Path("f"), bytes.Repeat([]byte("."), size), 0o666))
	f, err := os.OpenFile(a.Path("f"), os.O_RDWR, 0)
	must(t, err)
	defer f.Close()
	write := func() {
		_, err := f.WriteAt(bytes.Repeat([]byte("a"), block), size/2)
		must(t, err)
	}

	last, err := f.Stat()
	must(t, err)
	for range 10 {
		write()
		if got := firstBytesOf(f); got[0] != '.' {
			t.Fatalf("read %q", got)
		}
		now, err := os.Stat(a.Path("f"))
		must(t, err)
		if !now.ModTime().After(last.ModTime()) || now.Size() != size {
			t.Fatalf("after a write: mtime %v, before it %v; size %d", now.ModTime(), last.ModTime(), now.Size())
		}
		last = now
	}
	if n := requestCount(t, a, "read"); n > 5 {
		t.Errorf("%d READ requests for pages that the kernel had", n)
	}

	write()
	must(t, f.Sync())
	a.Process().Signal(syscall.SIGSTOP)
	defer a.Process().Signal(syscall.SIGCONT)
	must(t, os.WriteFile(b.Path("f"), []byte("short"), 0o666))
	read := make(chan string)
	go func() { read <- firstBytesOf(f) }()
	a.Process().Signal(syscall.SIGCONT)
	if got := <-read; got != "short" {
		t.Errorf("the stopped mount reads %q", got)
	}

	f, err = os.OpenFile(a.Path("f"), os.O_RDWR, 0) // the old descriptor was overtaken
	must(t, err)
	defer f.Close()
	write()
	must(t, os.WriteFile(b.Path("f"), []byte("again"), 0o666))
	if got := firstBytesOf(f); got != "again" {
		t.Errorf("after another mount's write: read %q", got)
	}
}

// requestCount returns how many requests of one kind a mount has served.
func requestCount(t *testing.T, m *harness.Mount, op string) int {
	t.Helper()
	stats, err := os.ReadFile(m.Path(".dfs", "stats"))
	must(t, err)
	match := regexp.MustCompile(`(?m)^` + op + `_total (\d+)$`).FindSubmatch(stats)
	if match == nil {
		return 0
	}
	n, err := strconv.Atoi(string(match[1]))
	must(t, err)
	return n
}
