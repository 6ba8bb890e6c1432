package direct

import (
	"bytes"
	"runtime"
	"testing"
	"testing/synctest"

	"dfs/fs/internal/contents"
	"dfs/fs/internal/mover"
	"dfs/fs/layout"
	"dfs/pool/slot"
)

// fill writes a whole piece with one value.
func (s *session) fill(f *file, piece uint64, value byte) {
	at, data := piece*slot.PieceBytes, bytes.Repeat([]byte{value}, slot.PieceBytes)
	copy(f.from(at), data)
	w := Write{Streams: true, Movable: mover.Write{Ino: f.in.Ino, Off: at, End: at + slot.PieceBytes}}
	s.commit(f, w, func(e contents.Edit, _ *layout.Inode) error { return e.Write(data, at, false) })
}

func TestLendHasOnlyCurrentBytes(t *testing.T) {
	at := pieces[0] * slot.PieceBytes
	for name, c := range map[string]struct {
		next func(*session, *file)
		want byte // 0: nothing is lent
	}{
		"chmod":         {func(s *session, f *file) { s.chmod(f) }, 1},
		"another piece": {func(s *session, f *file) { s.fill(f, pieces[1], 2) }, 1},
		"another file":  {func(s *session, _ *file) { s.fill(s.files[1], pieces[0], 2) }, 1},
		"overwrite":     {func(s *session, f *file) { s.fill(f, pieces[0], 2) }, 2},
		"small stream":  {func(s *session, f *file) { s.write(f, at, 1, true) }, 0},
		"small write":   {func(s *session, f *file) { s.write(f, at, 1, false) }, 0},
		"truncation":    {func(s *session, f *file) { s.truncate(f, at+1) }, 0},
		"move":          {func(s *session, f *file) { s.move(f, pieces[0]) }, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSession(t, 1)
			f := s.files[0]
			s.fill(f, pieces[0], 1)
			c.next(s, f)
			data, _ := s.queue.Lend(slot.Owner{Ino: f.in.Ino, Piece: pieces[0]})
			if (data == nil) != (c.want == 0) || data != nil && bytes.Count(data[:], []byte{c.want}) != slot.PieceBytes {
				t.Errorf("after %s, the lent bytes are not all %d", name, c.want)
			}
		})
	}
}

func TestLentBytesOutliveTheirWrite(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that a sync.Pool returns what it was given
	synctest.Test(t, func(t *testing.T) {
		s := newSession(t, 1)
		f := s.files[0]
		s.fill(f, pieces[0], 1)
		data, giveBack := s.queue.Lend(slot.Owner{Ino: f.in.Ino, Piece: pieces[0]})
		defer giveBack()
		s.queue.Bypass(f.in.Ino)
		s.log.admit <- struct{}{}
		synctest.Wait()
		if s.queue.Bytes() != 0 {
			t.Fatal("the write still waits")
		}
		s.fill(f, pieces[1], 2)
		if bytes.Count(data[:], []byte{1}) != slot.PieceBytes {
			t.Error("a later write has reused the lent buffer")
		}
	})
}
