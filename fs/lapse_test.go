package fs

import (
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
)

// lapseUnder expires the lease, and lets the session lapse while call waits for it. It returns the error of call.
func (s *awayScene) lapseUnder(call func() error) error {
	s.clerk.SetLease(func() time.Duration { return 0 })
	done := make(chan error)
	go func() { done <- call() }()
	synctest.Wait()
	s.must(s.away.flush(ctx))
	s.fence()
	s.w.attach(s.mount)
	return <-done
}

func TestCommittedCallOutlastsALapse(t *testing.T) {
	mode := uint32(0o600)
	for name, call := range map[string]func(*awayScene) (Entry, error){
		"mkdir": func(s *awayScene) (Entry, error) { return s.Mkdir(ctx, root, RootIno, "d", 0o755) },
		"link":  func(s *awayScene) (Entry, error) { return s.Link(ctx, root, s.ino, RootIno, "second") },
		"chmod": func(s *awayScene) (Entry, error) { return s.SetAttr(ctx, root, s.ino, 0, SetAttr{Mode: &mode}) },
	} {
		t.Run(name, func(t *testing.T) {
			playAway(t, func(t *testing.T, s *awayScene) {
				var e Entry
				want(t, name, s.lapseUnder(func() (err error) { e, err = call(s); return err }), 0)
				if e.AttrCacheable || e.NameCacheable {
					t.Errorf("the kernel may cache the reply of an ended session: %+v", e)
				}
			})
		})
	}
}

func TestWriteOutlastsALapse(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		err := s.lapseUnder(func() error { _, err := s.Write(ctx, s.locked, []byte("new"), 0, WriteOptions{}); return err })
		want(t, "write", err, 0)
		if got := s.read(s.locked, 9, 0); got != "new" {
			t.Errorf("the file has %q", got)
		}
	})
}

func TestLapseBetweenTwoStepsShortensAWrite(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		ss := s.cur.Load()
		s.must(s.away.flush(ctx))
		p := &writeCursor{done: writeStep, hasCommitted: true}
		err := s.lapseUnder(func() error { return ss.afterSteps(ctx, p, errors.Of(errors.KindSessionEnded)) })
		if Written(err) != writeStep || isSessionEnd(err) {
			t.Errorf("the write ends with %v, want a short count that is not repeated", err)
		}
	})
}
