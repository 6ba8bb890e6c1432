package fs

import (
	"bytes"
	"testing"

	"dfs/fs/fsimage/zeroed"
	"dfs/internal/base/errors"
)

func TestRefillRefusesWhatDoesNotFit(t *testing.T) {
	newSpecimen(t, nil).with(t, func(s specimen) {
		m := s.repairer()
		step := func(path string, block uint64, size int) zeroed.Refill {
			e, err := m.GetAttr(ctx, &Caller{}, Ino(s.inos[path]))
			m.must(err)
			return zeroed.Refill{Ino: s.inos[path], Ctime: e.Attr.Ctime, Block: block, Data: bytes.Repeat([]byte{1}, size)}
		}
		outdated := step("/pooled", 0, blockSize)
		outdated.Ctime = outdated.Ctime.Add(-1)
		if _, err := m.Refill(ctx, outdated); !errors.Is(err, errors.KindAgain) {
			s.t.Errorf("an outdated ctime: %v", err)
		}
		for name, r := range map[string]zeroed.Refill{
			"nothing":           step("/pooled", 0, 0),
			"a part of a block": step("/pooled", 0, blockSize+1),
			"two pieces":        step("/pooled", 63, 2*blockSize),
			"past the end":      step("/pooled", 1<<20, blockSize),
			"a directory":       step("/hashed", 0, blockSize),
		} {
			if _, err := m.Refill(ctx, r); !errors.Is(err, errors.KindInvalid) {
				s.t.Errorf("%s: %v", name, err)
			}
		}
		m.must(m.SyncAll(ctx))
		s.wantRepaired(s.check())
	})
}
