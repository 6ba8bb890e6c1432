package raftnet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"dfs/internal/base/errors"
)

// TestAskedAgainBesideADial: a dial to another member does not end the retries on stale connections.
func TestAskedAgainBesideADial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for dialled, want := range map[raft.ServerAddress]int{"voter": 1, "leader": connsKept + 1} {
			s, tries := &stream{}, 0
			_ = s.retryStale("voter", func() error {
				tries++
				_, err := s.Dial(dialled, time.Second)
				return err
			})
			if tries != want {
				t.Errorf("the %s is dialled: %d tries, want %d", dialled, tries, want)
			}
		}
	})
}

func TestDialNeedsAnIncarnation(t *testing.T) {
	if _, err := new(stream).Dial("a:1", time.Second); !errors.Is(err, errors.KindInvalid) {
		t.Errorf("an address without an incarnation: %v", err)
	}
}
