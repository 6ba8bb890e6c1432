package sim

import (
	"cmp"
	"testing"
	"time"

	"dfs/fs"
	"dfs/wal"
)

// While all pool disks hang, direct writes go through the log. They survive a kill, and reach the pool later.
func TestDirectWritesWhileDisksHang(t *testing.T) {
	form{pooled: true}.script(t, func(w *world, m *mount) {
		p := w.pool
		s, _, ctx := m.now()
		write := func(name string) {
			e, h, _, err := s.Create(ctx, kernel, fs.RootIno, name, 0o644, rdwr)
			f := &streamFile{file: file{name, e.Attr.Ino}}
			if err == nil {
				_, err = s.Write(ctx, h, f.content(0, streamBytesMax), 0, false)
			}
			if err := cmp.Or(err, s.Fsync(ctx, h, false)); err != nil {
				t.Fatal(err)
			}
			f.synced.Store(streamBytesMax)
			p.streams.all = append(p.streams.all, f)
		}
		time.Sleep(5 * time.Second)
		write("first") // the session learns of the pool
		write("direct")
		before, start := s.DirectWrites(), time.Now()
		for _, d := range p.allDisks() {
			d.Hang()
		}
		write("logged")
		after, took := s.DirectWrites(), time.Since(start)
		if before.Pooled == 0 || after.Pooled != before.Pooled || after.Logged == before.Logged || took > 3*time.Second {
			t.Errorf("direct writes went from %+v to %+v, in %v", before, after, took)
		}
		m.crash()
		for _, d := range p.allDisks() {
			d.Resume()
		}
		p.checkAtRest()
		if live := p.audit.observe().LiveBlocks * wal.BlockSize; live < 3*streamBytesMax {
			t.Errorf("only %d bytes have reached the pool", live)
		}
	})
}
