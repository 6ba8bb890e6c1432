package reservations

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/vocab/away"
	"dfs/tests/support/expect"
)

// asking is the present writer of a leader. The writers 1 and 2 are absent.
const asking = 3

type leader struct {
	*Keeper
	t      *testing.T
	state  *blockstore.State
	index  uint64
	fenced []uint64
}

// newLeader has a store in which each absent writer has reserved 2,000 blocks, and so many more are free.
func newLeader(t *testing.T, free int64) *leader {
	l := &leader{t: t, state: blockstore.NewState()}
	l.Keeper = New(l, l, slog.New(slog.DiscardHandler))
	l.apply(blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(blockstore.SupportedFeatures)})
	for id := range byte(asking) {
		token := blockstore.Token{id + 1}
		l.apply(blockstore.Command{Kind: blockstore.CmdOpenWriter, Token: token, Value: uint64(blockstore.AnnouncedFeatures())})
		l.apply(blockstore.Command{Kind: blockstore.CmdReserve, Writer: blockstore.WriterID(id + 1), Token: token, Op: 1,
			Count: []uint64{2000, 2000, 10000}[id]})
	}
	l.apply(blockstore.Command{Kind: blockstore.CmdSetSetting, Name: blockstore.SettingCapacityBlocks,
		Value: uint64(14000 + free)})
	return l
}

func (l *leader) apply(cmd blockstore.Command) {
	l.t.Helper()
	l.index++
	res, _ := l.state.Apply(l.index, cmd)
	expect.NoError(l.t, res.Err)
}

func (l *leader) View(f func(*blockstore.State, uint64)) { f(l.state, l.index) }

func (l *leader) FenceAbsent(_ context.Context, need away.Need) (bool, error) {
	l.fenced = need.Choose([]uint64{1, 2})
	slices.Sort(l.fenced)
	return len(l.fenced) > 0, nil
}

func (l *leader) ask(blocks uint64, wantFenced ...uint64) {
	l.t.Helper()
	l.fenced = nil
	l.BeforeReserve(l.t.Context(), asking, blocks)
	if !slices.Equal(l.fenced, wantFenced) {
		l.t.Errorf("a request for %d blocks has fenced %v, want %v", blocks, l.fenced, wantFenced)
	}
}

func TestOnlyTheRequestAfterARecallIsANeed(t *testing.T) {
	for blocks, fenced := range map[uint64][]uint64{10: nil, 11: {1}, 2011: {1, 2}, 4011: nil} {
		l := newLeader(t, 10)
		for _, batch := range []uint64{16384, 4096, 1024, 256, 0} {
			l.ask(blocks + batch)
		}
		l.AfterRecall(t.Context())
		if len(l.fenced) > 0 {
			t.Errorf("a recall without snapshots has fenced %v", l.fenced)
		}
		l.ask(blocks, fenced...)
		l.ask(256)
	}
}

func TestOverwritesAndRemovalsUnderASnapshotAreNeeds(t *testing.T) {
	// The overdraft is 4,096 blocks.
	for free, fenced := range map[int64][]uint64{1025: nil, 0: {1}, -3999: {1, 2}, -4096: {1}, -9000: nil} {
		l := newLeader(t, free)
		l.apply(blockstore.CreateSnapshotCommand("s", time.Unix(1, 0)))
		l.AfterRecall(t.Context())
		if !slices.Equal(l.fenced, fenced) {
			t.Errorf("with %d free blocks: fenced %v, want %v", free, l.fenced, fenced)
		}
	}
}
