package partition

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"dfs/internal/vocab/away"
	"dfs/pool/report"
	"dfs/tests/harness"
)

const (
	mib = 1 << 20
	// archiveBytes is the size of a file that stays in the pool through all rounds.
	archiveBytes = 16 * mib
	// Each of the streamers writes at most streamsMax files in a round.
	streamers, streamsMax, streamBytes = 2, 6, 3 * mib
	tailBytes                          = 2 * mib
)

// stream is a file that is written once, in order. It must be a prefix of its content, with all that was synced.
type stream struct {
	path            string // below the mounts
	written, synced int
}

func (f *stream) content(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(f.path))).Read(b) // never fails
	return b
}

// write writes size bytes, and syncs after the first MiB and at the end. It calls midway before the last tailBytes.
func (f *stream) write(m *harness.Mount, size int, midway func()) (err error) {
	file, err := os.OpenFile(m.Path(f.path), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, file.Close()) }()
	for part := range slices.Chunk(f.content(size), mib/4) {
		if f.written == size-tailBytes {
			midway()
		}
		f.written += len(part)
		if _, err := file.Write(part); err != nil {
			return err
		}
		if f.written == mib || f.written == size {
			if err := file.Sync(); err != nil {
				return err
			}
			f.synced = f.written
		}
	}
	return nil
}

// judge checks what a reader has found.
func (f *stream) judge(got []byte) error {
	if len(got) < f.synced || len(got) > f.written {
		return fmt.Errorf("%s has %d bytes; %d were synced, and %d written", f.path, len(got), f.synced, f.written)
	}
	want := f.content(len(got))
	if !bytes.Equal(got, want) {
		return fmt.Errorf("the %d bytes of %s are not those that were written", len(got), f.path)
	}
	return nil
}

func (f *stream) verify(root string) error {
	got, err := os.ReadFile(filepath.Join(root, f.path))
	if os.IsNotExist(err) && f.synced == 0 {
		return nil
	}
	return cmp.Or(err, f.judge(got))
}

// pooledFiles are the large files of a world with a pool.
type pooledFiles struct {
	w       *world
	archive stream
	reader  *harness.Mount // mounted only in readCold

	mu      sync.Mutex
	streams []*stream // of this round
}

func (p *pooledFiles) newStream() *stream {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := &stream{path: fmt.Sprintf("round-%d/stream-%d", p.w.rounds, len(p.streams))}
	p.streams = append(p.streams, f)
	return f
}

// start starts the round's streamers. Another mount reads each file at once.
func (p *pooledFiles) start(s *run, seed uint64) {
	for i := range uint64(streamers) {
		r := rand.New(rand.NewPCG(seed, 10+i))
		s.ended.Go(func() {
			for n := 0; n < streamsMax && !s.stop.Load(); n++ {
				f, order := p.newStream(), r.Perm(mountCount)
				_ = f.write(p.w.mounts[order[0]], streamBytes, func() {}) // f has what was promised
				if got, err := os.ReadFile(p.w.mounts[order[1]].Path(f.path)); err == nil && f.judge(got) != nil {
					s.wrong("under the faults: %v", f.judge(got))
				}
				time.Sleep(time.Duration(r.IntN(1500)) * time.Millisecond)
			}
		})
	}
}

// readCold reads the archive and the given files with empty caches.
func (p *pooledFiles) readCold(files ...*stream) {
	m := p.reader
	m.Start()
	for _, f := range append(files, &p.archive) {
		if err := f.verify(m.Dir); err != nil {
			p.w.t.Error(err)
		}
	}
	m.Unmount()
}

// check verifies and removes the round's files, once every segment has its copies again.
func (p *pooledFiles) check() {
	w := p.w
	w.c.WaitPool("all copies", func(status report.Pool) bool {
		return !status.Settling && status.Safety == report.Safety{Survives: status.Copies - 1}
	})
	p.readCold(p.streams...)
	for _, f := range p.streams {
		must(w.t, os.RemoveAll(w.mounts[0].Path(f.path)))
	}
	w.tally.Add("pooled files checked", len(p.streams))
	p.streams = nil
}

// checkRescued verifies and removes the copies of the streams whose writers were fenced. The mounts must have ended.
func (p *pooledFiles) checkRescued() {
	t, m := p.w.t, p.reader
	m.Start()
	copies, err := filepath.Glob(m.Path(away.RescueFolder, "*", "*", "round-*", "stream-*"))
	must(t, err)
	for _, path := range copies {
		round, name := filepath.Base(filepath.Dir(path)), filepath.Base(path)
		got, err := os.ReadFile(path)
		must(t, err)
		t.Logf("%s was rescued, with %d bytes", path, len(got))
		f := stream{path: filepath.Join(round, name), written: len(got)}
		hasSuffix := strings.Contains(name, " (") // such a copy may differ from what was written
		if err := f.judge(got); err != nil && !hasSuffix {
			t.Errorf("rescued: %v", err)
		}
	}
	must(t, os.RemoveAll(m.Path(away.RescueFolder)))
	m.Unmount()
}
