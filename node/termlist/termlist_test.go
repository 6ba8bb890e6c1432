package termlist

import (
	"context"
	"math"
	"sync/atomic"
	"testing"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/membership"
	"dfs/internal/wire/clusterpb"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
	"dfs/wal"
)

// leader is a lone replica. Its acknowledgements wait until the caller leaves, as if for a standby that hangs.
type leader struct {
	state     *blockstore.State
	lock      chan struct{}
	term      uint64
	isDeposed bool
	proposals atomic.Int64
	service   *Service
}

func newLeader() *leader {
	l := &leader{state: blockstore.NewState(), lock: make(chan struct{}, 1), term: 1}
	l.state.Apply(1, blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(blockstore.FeatureCatalog)})
	l.service = New(l, nil, func() clusterpb.Age { return clusterpb.Age_AGE_CURRENT })
	return l
}

func (l *leader) View(f func(*blockstore.State, uint64)) {
	l.lock <- struct{}{}
	defer func() { <-l.lock }()
	f(l.state, l.state.Applied())
}

func (l *leader) Propose(ctx context.Context, cmd blockstore.Command) (result blockstore.Result, _ error) {
	l.proposals.Add(1)
	l.View(func(s *blockstore.State, applied uint64) { result, _ = s.Apply(applied+1, cmd) })
	if result.Err == nil {
		<-ctx.Done()
	}
	return result, ctx.Err()
}

func (l *leader) Leadership() membership.Leadership {
	return membership.Leadership{Self: true, Term: l.term}
}

func (l *leader) ProveLeadership(context.Context) error {
	if l.isDeposed {
		return errNotLeader
	}
	return nil
}

func (l *leader) apply(t *testing.T, cmd blockstore.Command) (result blockstore.Result) {
	l.View(func(s *blockstore.State, applied uint64) { result, _ = s.Apply(applied+1, cmd) })
	expect.NoError(t, result.Err)
	return result
}

// confirm asks once the lock service has started.
func (l *leader) confirm(t *testing.T, seen *clusterpb.Point) *clusterpb.ConfirmResponse {
	l.apply(t, blockstore.Command{Kind: blockstore.CmdBeginEpoch, Epoch: blockstore.Epoch(l.term)})
	return expect.Value(l.service.Confirm(t.Context(), &clusterpb.ConfirmRequest{Seen: seen}))
}

func TestContains(t *testing.T) {
	terms := []term{{Number: 4, Nonce: 44, After: 7}, {Number: 6, Nonce: 66, After: 100}}
	now := &clusterpb.Point{Term: 6, Nonce: 66, LastWrite: 200}
	for seen, want := range map[*clusterpb.Point]bool{
		nil:                                  true,
		{LastWrite: 500}:                     true, // under release 0.8
		{Term: 4, Nonce: 44, LastWrite: 100}: true,
		{Term: 4, Nonce: 44, LastWrite: 101}: false,
		{Term: 5, Nonce: 55, LastWrite: 100}: false,
		{Term: 6, Nonce: 67, LastWrite: 100}: false,
		{Term: 6, Nonce: 66, LastWrite: 200}: true,
		{Term: 6, Nonce: 66, LastWrite: 201}: false,
	} {
		if contains(terms, now, seen) != want {
			t.Errorf("the point %v: want %v", seen, want)
		}
	}
}

func TestOnlyAProvenLeaderEndsAClient(t *testing.T) {
	l, twin := newLeader(), newLeader()
	seen := twin.confirm(t, nil).Now
	if !l.confirm(t, seen).IsOther {
		t.Error("the same term of another history is confirmed")
	}
	l.isDeposed = true
	_, err := l.service.Confirm(t.Context(), &clusterpb.ConfirmRequest{Seen: seen})
	expect.Error(t, err, errors.KindNotLeader, "")
}

// A new leader takes records of the previous epoch until its own begins. Their writer counts them to the previous term.
func TestARecordOfThePreviousEpochEndsNoClient(t *testing.T) {
	l, token := newLeader(), blockstore.Token{'w'}
	seen := l.confirm(t, nil).Now
	writer := l.apply(t, blockstore.Command{Kind: blockstore.CmdOpenWriter, Token: token, TTLMilli: 1000,
		Value: uint64(blockstore.SupportedFeatures)}).Writer
	l.apply(t, blockstore.Command{Kind: blockstore.CmdAttachWriter, Writer: writer, Token: token, Epoch: 1})

	l.term++
	_, _ = l.service.Confirm(t.Context(), new(clusterpb.ConfirmRequest)) // another client, which may have to ask again
	seen.LastWrite = l.apply(t, blockstore.Command{Kind: blockstore.CmdWrite, Writer: writer, Token: token, Epoch: 1, Seq: 1,
		Record: new(wal.Record).AppendTo(nil)}).Index
	if l.confirm(t, seen).IsOther {
		t.Error("a change of the leader ends the writer")
	}
}

func TestAClientMayMissManyTerms(t *testing.T) {
	l := newLeader()
	seen := l.confirm(t, nil).Now
	for range termsMax - 1 {
		l.term++
		if l.confirm(t, seen).IsOther {
			t.Fatalf("term %d ends the client", l.term)
		}
	}
	l.term++
	if !l.confirm(t, seen).IsOther {
		t.Error("a forgotten term is confirmed")
	}
}

func TestAStoreWithoutACatalogAdmitsClients(t *testing.T) {
	l := newLeader()
	l.state = blockstore.NewState()
	if l.confirm(t, nil).IsOther {
		t.Error("a new client is refused")
	}
	if l.proposals.Load() > 0 {
		t.Error("a command has entered the log, which a member of release 0.1 cannot decode")
	}
	if !l.confirm(t, newLeader().confirm(t, nil).Now).IsOther {
		t.Error("a rollback to before the catalog is confirmed")
	}
}

func TestGoldenTerms(t *testing.T) {
	golden.Check(t, "termlist-v1.hex", expect.Value(termsKind.Encode([]term{{Number: 4, Nonce: 44, After: 7}})))
	longest := make([]term, termsMax)
	for i := range longest {
		longest[i] = term{Number: math.MaxUint64, Nonce: math.MaxUint64, After: math.MaxUint64}
	}
	if size := len(expect.Value(termsKind.Encode(longest))); size > blockstore.CatalogValueBytesMax {
		t.Errorf("the longest list has %d bytes", size)
	}
}
