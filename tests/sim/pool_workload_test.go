package sim

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"dfs/fileserver"
	"dfs/fs"
	"dfs/pool/filemap"
	"dfs/pool/slot"
)

const (
	streamBytesMax = 2 << 20
	streamsKept    = 4
	requestBytes   = 128 << 10
)

// streamFile is written once, in order. It must always be a prefix of its content (R3), with all that was
// synced (R2).
type streamFile struct {
	file
	synced  atomic.Int64
	removed atomic.Bool // or about to be
}

type streams struct {
	writing chan *mount // offers a file server that holds direct writes

	mu  sync.Mutex
	all []*streamFile
}

func (s *streams) list() []*streamFile {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.all)
}

func (s *streams) kept() []*streamFile {
	return slices.DeleteFunc(s.list(), func(f *streamFile) bool { return f.removed.Load() })
}

// content returns n bytes from off on. Each word names its file and its place.
func (f *streamFile) content(off, n int) []byte {
	b := make([]byte, 0, n+16)
	for word := off / 8; word*8 < off+n; word++ {
		b = binary.LittleEndian.AppendUint64(b, uint64(f.ino)<<32|uint64(word))
	}
	return b[off%8:][:n]
}

// check judges the bytes that were read at off.
func (f *streamFile) check(w *world, reader string, off int, got []byte) {
	want := f.content(off, len(got))
	if bytes.Equal(got, want) {
		return
	}
	for i := range got {
		if got[i] != want[i] {
			w.fail("rule 5: %s reads %.16x instead of %.16x at byte %d of %s", reader, got[i:], want[i:], off+i, f.name)
			return
		}
	}
}

// poolTask is a program that works on pooled files.
type poolTask struct {
	task
	p *poolRun
}

type poolStep func(*poolTask, context.Context, *fileserver.FileServer) error

func (t *poolTask) repeat(step poolStep, end <-chan struct{}) {
	for {
		select {
		case <-end:
			return
		case <-time.After(time.Duration(1 + t.rng.Int64N(int64(t.pause)))):
		}
		t.m.runs()
		if s, _, ctx := t.m.now(); s != nil {
			t.begin("work on pooled files")
			if err := step(t, ctx, s); err != nil {
				t.w.note("%s: %v", t.m.name, err)
				t.p.checkNotLost(err)
			}
			t.done()
		}
	}
}

// checkNotLost fails if a reader has given data up. The faults always leave a good copy.
func (p *poolRun) checkNotLost(err error) {
	if err != nil && strings.Contains(err.Error(), "no copy has") {
		p.w.fail("a reader reports a loss: %v", err)
	}
}

// padRegisters makes the files of the registers large enough for the pool.
func (p *poolRun) padRegisters(ctx context.Context) error {
	s, _, _ := p.w.mounts[0].now()
	for _, r := range p.w.space.regs {
		h, _, err := s.Open(ctx, nobody, r.ino, rdwr)
		if err != nil {
			return err
		}
		_, err = s.Write(ctx, h, []byte{1}, filemap.FileBytesMin, fs.WriteOptions{})
		if err := cmp.Or(err, s.Release(ctx, h)); err != nil {
			return err
		}
	}
	return s.SyncAll(ctx)
}

// moveRegister races a move with the register's readers and writers. The leader would wait minutes for that move.
func (t *poolTask) moveRegister(ctx context.Context, s *fileserver.FileServer) error {
	r := pick(t.rng, t.w.space.regs)
	return s.MovePieces(ctx, []slot.Owner{{Ino: uint64(r.ino), Piece: r.off / slot.PieceBytes}}, true)
}

// stream writes a stream, or removes, rewrites or reads one of any file server.
func (t *poolTask) stream(ctx context.Context, s *fileserver.FileServer) error {
	kept, k := t.p.streams.kept(), t.rng.IntN(8)
	switch {
	case len(kept) > streamsKept:
		f := pick(t.rng, kept)
		f.removed.Store(true)
		return s.Unlink(ctx, nobody, fs.RootIno, f.name)
	case len(kept) == 0 || k < 3:
		return t.writeStream(ctx, s)
	case k == 3:
		return t.rewriteStream(ctx, s, pick(t.rng, kept))
	}
	return t.verifyStream(ctx, s, pick(t.rng, kept))
}

func (t *poolTask) writeStream(ctx context.Context, s *fileserver.FileServer) error {
	name := fmt.Sprint("stream", t.w.number())
	e, h, _, err := s.Create(ctx, kernel, fs.RootIno, name, 0o644, rdwr)
	if err != nil {
		return err
	}
	defer t.release(s, h)
	if err := s.Fsync(ctx, h, false); err != nil {
		return err
	}
	f := &streamFile{file: file{name, e.Attr.Ino}}
	t.p.streams.mu.Lock()
	t.p.streams.all = append(t.p.streams.all, f)
	t.p.streams.mu.Unlock()
	before := s.DirectWrites()
	err = t.fill(ctx, s, h, f)
	if s.DirectWrites().Pooled > before.Pooled {
		t.p.count(wroteDirectly, 1)
	}
	if s.DirectWrites().Logged > before.Logged && f.synced.Load() > streamBytesMax/2 {
		t.p.count(fellBack, 1)
	}
	return err
}

func (t *poolTask) fill(ctx context.Context, s *fileserver.FileServer, h fs.Handle, f *streamFile) error {
	size := filemap.FileBytesMin + t.rng.IntN(streamBytesMax-filemap.FileBytesMin)
	step := pick(t.rng, []int{requestBytes, 100_000, 3 * slot.PieceBytes})
	t.w.note("%s writes %d bytes to %s, inode %d", t.m.name, size, f.name, f.ino)
	for off := 0; off < size; off += step {
		end := min(off+step, size)
		if _, err := s.Write(ctx, h, f.content(off, end-off), uint64(off), fs.WriteOptions{}); err != nil {
			return err
		}
		t.offerKill(s)
		if t.rng.IntN(30) == 0 || end == size && t.rng.IntN(3) > 0 {
			if err := s.Fsync(ctx, h, false); err != nil {
				return err
			}
			f.synced.Store(int64(end))
		}
		time.Sleep(time.Duration(t.rng.IntN(1000)) * time.Microsecond)
	}
	return nil
}

// offerKill now and then lets a waiting killStream strike.
func (t *poolTask) offerKill(s *fileserver.FileServer) {
	if s.DirectWrites().HeldBytes > 0 && t.rng.IntN(6) == 0 {
		select {
		case t.p.streams.writing <- t.m:
		default:
		}
	}
}

// rewriteStream writes a range again. The content stays, but the blocks leave their slots.
func (t *poolTask) rewriteStream(ctx context.Context, s *fileserver.FileServer, f *streamFile) error {
	h, _, err := s.Open(ctx, kernel, f.ino, rdwr)
	if err != nil {
		return err
	}
	defer t.release(s, h)
	synced := int(f.synced.Load())
	off := t.rng.IntN(synced + 1)
	_, err = s.Write(ctx, h, f.content(off, min(synced-off, t.rng.IntN(2*slot.PieceBytes))), uint64(off), fs.WriteOptions{})
	return err
}

func (t *poolTask) verifyStream(ctx context.Context, s *fileserver.FileServer, f *streamFile) error {
	synced := int(f.synced.Load())
	h, _, err := s.Open(ctx, kernel, f.ino, syscall.O_RDONLY)
	if err != nil {
		return err
	}
	defer t.release(s, h)
	off, buffer := 0, make([]byte, requestBytes)
	for n := len(buffer); n == len(buffer) && t.w.ok(); off += n {
		if n, err = s.Read(ctx, h, buffer, uint64(off), fs.ReadOptions{}); err != nil || f.removed.Load() {
			return err
		}
		f.check(t.w, t.m.name, off, buffer[:n])
	}
	if off < synced && t.w.ok() {
		t.w.fail("%s reads %d bytes of %s, but %d were synced", t.m.name, off, f.name, synced)
	}
	t.p.count(streamVerified, 1)
	return nil
}
