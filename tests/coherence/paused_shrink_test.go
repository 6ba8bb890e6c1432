package coherence

import (
	"bytes"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/support/tier"
)

// Another mount shortens many files while this one is stopped. When it goes on, a stat and two reads wait on each file.
func TestShrunkDuringAPause(t *testing.T) {
	tier.Long(t)
	const rounds, files = 6, 80
	p := startPausing(t, pausedLease, nil)
	for round := range rounds {
		var names []string
		for i := range files {
			dir := fmt.Sprintf("%d-%d", round, i)
			must(t, os.Mkdir(p.a.Path(dir), 0o777))
			names = append(names, dir+"/f")
		}
		if wrong := p.readShrunk(t, names); wrong > 0 {
			t.Errorf("round %d: %d of %d reads were wrong", round, wrong, 2*files)
		}
	}
}

// readShrunk is one pause of TestShrunkDuringAPause. It returns the number of wrong reads.
func (p *pausing) readShrunk(t *testing.T, names []string) int64 {
	open := map[string]*os.File{}
	for _, name := range names {
		must(t, os.WriteFile(p.a.Path(name), bytes.Repeat([]byte("old"), 5000), 0o666))
		open[name] = openViewRO(t, p.a.Path(name))
		defer open[name].Close()
		_ = firstBytesOf(open[name])
	}
	p.a.Sync()
	defer p.resume()
	p.a.Process().Pause(t)
	for _, name := range names {
		must(t, os.WriteFile(p.b.Path(name), []byte("new"), 0o666))
	}
	var wrong atomic.Int64
	var calls sync.WaitGroup
	for name, f := range open {
		check := func(how, got string) {
			if got != "new" {
				wrong.Add(1)
				t.Logf("%s, %s: %q", name, how, got)
			}
		}
		calls.Go(func() { _ = statText(p.a.Path(name)) })
		calls.Go(func() { check("by name", firstBytes(p.a.Path(name))) })
		calls.Go(func() { check("open before", preadOnce(f)) })
	}
	time.Sleep(500 * time.Millisecond) // lets the calls queue; a later call must be right too
	p.resume()
	calls.Wait()
	return wrong.Load()
}

// preadOnce is firstBytesOf without the retries with which package os hides EINTR.
func preadOnce(f *os.File) string {
	buf := make([]byte, 20)
	n, err := unix.Pread(int(f.Fd()), buf, 0)
	if err != nil {
		return errnoText(err)
	}
	return string(buf[:n])
}
