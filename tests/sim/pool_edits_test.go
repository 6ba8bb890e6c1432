package sim

import (
	"bytes"
	"context"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/fileserver"
	"dfs/fs"
	"dfs/pool/slot"
)

const editedBytes = 4 * slot.PieceBytes

// edit is an atomic change: a write within one piece, or a truncation to off if it has no data.
type edit struct {
	off  int
	data []byte
}

func (e edit) applyTo(content []byte) []byte {
	content = append(content, make([]byte, max(0, e.off+len(e.data)-len(content)))...)
	if copy(content[e.off:], e.data); e.data == nil {
		return content[:e.off]
	}
	return content
}

// editor changes a file of its own in bursts, so that direct writes meet other changes of the same pieces. The file
// must show all edits, or after the loss of a session a prefix of them with all that was synced.
type editor struct {
	synced  []byte
	pending []edit
	done    int                 // how many of those have succeeded
	session blockstore.WriterID // that made them
	mixed   bool                // the last one may have reached the next session
}

func (e *editor) step(t *poolTask, ctx context.Context, s *fileserver.FileServer) error {
	entry, h, _, err := s.Create(ctx, kernel, fs.RootIno, "edited-"+t.m.name, 0o644, rdwr)
	if err != nil {
		return err
	}
	defer t.release(s, h)
	session, got := s.Clerk().Session().Writer, make([]byte, editedBytes)
	n, err := s.Read(ctx, h, got, 0, fs.ReadOptions{})
	if err == nil {
		err = s.SyncAll(ctx)
	}
	if err != nil || session == 0 || s.Clerk().Session().Writer != session {
		return err
	}
	e.judge(t, got[:n], session)
	*e = editor{synced: got[:n], session: session}
	for _, next := range t.drawEdits() {
		if e.pending = append(e.pending, next); next.data == nil {
			_, err = s.SetAttr(ctx, kernel, entry.Attr.Ino, h, fs.SetAttr{Size: new(uint64(next.off))})
		} else {
			_, err = s.Write(ctx, h, next.data, uint64(next.off), fs.WriteOptions{})
		}
		if e.mixed = s.Clerk().Session().Writer != session; e.mixed || err != nil {
			return err
		}
		e.done++
		t.offerKill(s)
		time.Sleep(time.Duration(t.rng.IntN(500)) * time.Microsecond)
	}
	return nil
}

func (e *editor) judge(t *poolTask, got []byte, session blockstore.WriterID) {
	want, last := e.synced, len(e.pending)-1
	for kept := 0; ; kept++ {
		equal := bytes.Equal(got, want) || e.mixed && bytes.Equal(got, e.pending[last].applyTo(slices.Clone(want)))
		if equal && (kept >= e.done || session != e.session) {
			t.p.count(editLost, max(0, e.done-kept))
			return
		}
		if kept > last {
			t.w.fail("the edited file of %s is no prefix of %d edits of session %d, in session %d",
				t.m.name, e.done, e.session, session)
			return
		}
		want = e.pending[kept].applyTo(want)
	}
}

// drawEdits draws runs of large writes, small writes and truncations.
func (t *poolTask) drawEdits() (edits []edit) {
	for range t.rng.IntN(5) {
		off := t.rng.IntN(editedBytes) &^ pick(t.rng, []int{0, slot.BlockSize - 1, slot.PieceBytes - 1})
		length := pick(t.rng, []int{0, 5000, 2 * slot.PieceBytes, editedBytes})
		if length == 0 {
			edits = append(edits, edit{off: off})
		}
		for end := min(off+length, editedBytes); off < end; {
			n := min(end-off, requestBytes-off%requestBytes)
			edits = append(edits, edit{off, bytes.Repeat(twice(t.w.number()), n/16+1)[:n]})
			off += n
		}
	}
	return edits
}
