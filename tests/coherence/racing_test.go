package coherence

import (
	"errors"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
)

// The racing matrix pairs every way to change a file with every way to observe it, while both sides keep running. The
// writer never waits for the reader, and both open their descriptors before the sharing begins. An observation must
// match a state between the last step that had returned when the call began and the last step begun when it ended.

const (
	racingLooks    = 30 // observations of one pair
	racingParallel = 24 // pairs at a time: each mostly waits for a lock
)

// racingPair is one change against one probe, on a file of its own.
type racingPair struct {
	change racingChange
	probe  racingProbe
	// localWriter: another task of the reading mount keeps overwriting the first byte. Each of its writes makes the
	// kernel discard the attribute replies that are under way.
	localWriter bool
	// localSetAttr: another task of the reading mount keeps setting the access time. Each of its replies sets the
	// kernel's size.
	localSetAttr bool

	history history
	done    atomic.Bool
}

func (p *racingPair) String() string {
	return fmt.Sprintf("%s against %s (local writer: %v, local setattr: %v)",
		p.probe.name, p.change.name, p.localWriter, p.localSetAttr)
}

var racingStart = fileState{size: racingBytes, to: racingBytes, fill: 'f', probe: 100, mode: 0o600, links: 1, xattr: 'a'}

func racingPairs() (pairs []*racingPair) {
	for _, change := range racingChanges {
		for _, probe := range racingProbes {
			if probe.needsSize && (change.grows || change.shrinks) {
				continue
			}
			pairs = append(pairs, &racingPair{change: change, probe: probe})
			if change.grows && (probe.name == "read" || probe.name == "seek to the end") {
				pairs = append(pairs, &racingPair{change: change, probe: probe, localWriter: true})
			}
			if change.grows && (probe.readsData || probe.name == "seek to the end") {
				pairs = append(pairs, &racingPair{change: change, probe: probe, localSetAttr: true})
			}
		}
	}
	return pairs
}

func (w *world) testRacingMatrix(t *testing.T, dirs []string) {
	seed, pairs := drawnSeed(t), racingPairs()
	draw := rand.New(rand.NewSource(seed))
	slots := make(chan struct{}, racingParallel)
	var wg sync.WaitGroup
	for i, p := range pairs {
		if draw.Intn(shorter()) != 0 || !w.share.has(i) {
			continue
		}
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			t.Run(p.String(), func(t *testing.T) {
				name := strconv.Itoa(i)
				p.run(t, filepath.Join(dirs[0], name), filepath.Join(dirs[1], name), seed+int64(i))
			})
			w.steps.Add(1)
		})
	}
	wg.Wait()
}

func (p *racingPair) run(t *testing.T, writerDir, readerDir string, seed int64) {
	must(t, os.Mkdir(writerDir, 0o777))
	w, r := &racingWriter{dir: writerDir}, &racingReader{dir: readerDir}
	must(t, makeRacingFile(w.path("f"), racingStart))
	must(t, unix.Symlink("0", w.path("l")))
	w.fd, w.appending = openUntilEnd(t, w.path("f"), unix.O_RDWR), openUntilEnd(t, w.path("f"), unix.O_WRONLY|unix.O_APPEND)
	w.direct, w.source = openUntilEnd(t, w.path("f"), unix.O_WRONLY|unix.O_DIRECT), openUntilEnd(t, w.path("source"), unix.O_RDWR|unix.O_CREAT)
	w.mapping, w.aligned = mapUntilEnd(t, w.fd, unix.PROT_READ|unix.PROT_WRITE), harness.Aligned(4096)
	r.fd, r.direct = openUntilEnd(t, r.path("f"), unix.O_RDONLY), openUntilEnd(t, r.path("f"), unix.O_RDONLY|unix.O_DIRECT)
	r.mapping, r.aligned = mapUntilEnd(t, r.fd, unix.PROT_READ), harness.Aligned(4096)
	p.history.add(racingStart)

	var wg sync.WaitGroup
	defer wg.Wait()
	defer p.done.Store(true)
	if p.localWriter {
		fd := openUntilEnd(t, r.path("f"), unix.O_WRONLY)
		wg.Go(func() { p.repeat(t, func() error { return pwrite(fd, string(racingStart.fill), 0) }) })
	}
	if p.localSetAttr {
		wg.Go(func() { p.repeat(t, func() error { return setAtime(r.fd) }) })
	}
	wg.Go(func() { p.write(t, w, rand.New(rand.NewSource(seed))) })
	pace := rand.New(rand.NewSource(-seed))
	for range max(racingLooks, rounds(racingLooks)) {
		p.observe(t, r)
		time.Sleep(time.Duration(pace.Intn(2)*pace.Intn(6000)) * time.Microsecond)
	}
}

func (p *racingPair) write(t *testing.T, w *racingWriter, pace *rand.Rand) {
	s := racingStart
	for i := 1; i < racingStepsMax && !p.done.Load(); i++ {
		s.from, s.to = 0, 0
		p.change.next(&s, i)
		p.history.add(s)
		if err := p.change.apply(w, s, i); err != nil {
			t.Errorf("step %d: %v", i, err)
			return
		}
		p.history.returned.Store(int64(i))
		time.Sleep(time.Duration(pace.Intn(6000)) * time.Microsecond)
	}
}

func (p *racingPair) repeat(t *testing.T, step func() error) {
	for !p.done.Load() {
		if err := step(); err != nil {
			t.Error(err)
			return
		}
		time.Sleep(time.Millisecond)
	}
}

func (p *racingPair) observe(t *testing.T, r *racingReader) {
	first := int(p.history.returned.Load())
	off := p.history.begun()[first].probe
	got, err := p.probe.observe(r, off)
	if p.change.shrinks && errors.Is(err, unix.EINTR) {
		return // the same limit
	}
	must(t, err)
	states := p.history.begun()
	if p.change.replaces && !p.probe.byName {
		first, states = 0, states[:1]
	}
	var valid []int64
	for i := first; i < len(states); i++ {
		valid = append(valid, p.probe.expect(states[:i+1], off))
	}
	if p.change.shrinks && p.probe.readsData && first < len(states)-1 {
		valid = append(valid, 0) // the kernel can miss a truncation that overlaps the read, see docs/internals/fuse-limits.md
	}
	if !slices.Contains(valid, got) {
		t.Fatalf("observed %d (offset %d); the steps from %d on give %v", got, off, first, valid)
	}
}

func openUntilEnd(t *testing.T, path string, flags int) int {
	t.Helper()
	fd, err := unix.Open(path, flags|unix.O_CLOEXEC, 0o600)
	must(t, err)
	t.Cleanup(func() { must(t, unix.Close(fd)) })
	return fd
}

func mapUntilEnd(t *testing.T, fd, prot int) []byte {
	t.Helper()
	mapping, err := unix.Mmap(fd, 0, racingBytes, prot, unix.MAP_SHARED)
	must(t, err)
	t.Cleanup(func() { must(t, unix.Munmap(mapping)) })
	return mapping
}
