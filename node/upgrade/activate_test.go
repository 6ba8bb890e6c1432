package upgrade

import (
	"context"
	"log/slog"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/upgradepb"
	"dfs/lockserver"
)

const (
	finished = prerequisites
	oneBox   = blockstore.FeatureOneBox
	parity   = blockstore.FeatureParity
	quotas   = blockstore.FeatureQuotas
	revival  = blockstore.FeatureRevival
)

// leader has a real state. Its member "a" and its sessions support everything, until a test changes that.
type leader struct {
	threeSessions
	state       *blockstore.State
	applied     uint64
	member      raftstore.MemberFeatures
	newSessions int // how many activations meet a session that began after the check
}

func newLeader(t *testing.T, active blockstore.Features) *leader {
	t.Helper()
	all := blockstore.AnnouncedFeatures()
	l := &leader{state: blockstore.NewState(), member: raftstore.MemberFeatures{ID: "a", Version: "new", Features: all}}
	for writer := range blockstore.WriterID(3) {
		l.list = append(l.list, lockserver.SessionInfo{Writer: writer + 1, Name: "desk", Version: "new", Features: all})
	}
	if err := l.ActivateFeatures(t.Context(), active, math.MaxUint64); err != nil {
		t.Fatal(err)
	}
	return l
}

func (l *leader) activator() Activator {
	return Activator{Replica: l, Locks: l, Log: slog.New(slog.DiscardHandler)}
}

func (l *leader) View(f func(*blockstore.State, uint64)) { f(l.state, l.applied) }

func (l *leader) MemberFeatures(context.Context) []raftstore.MemberFeatures {
	return []raftstore.MemberFeatures{l.member}
}

func (l *leader) Propose(_ context.Context, cmd blockstore.Command) (blockstore.Result, error) {
	l.applied++
	res, _ := l.state.Apply(l.applied, cmd)
	return res, nil
}

func (l *leader) ActivateFeatures(ctx context.Context, f blockstore.Features, last blockstore.WriterID) error {
	if l.newSessions > 0 {
		l.newSessions--
		return errors.Of(errors.KindAgain)
	}
	res, _ := l.Propose(ctx, blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(f), Writer: last})
	return res.Err
}

func memberIsDown(l *leader)   { l.member = raftstore.MemberFeatures{ID: "a"} }
func memberIsOld(l *leader)    { l.member.Version, l.member.Features = "old", finished }
func absentIsOld(l *leader)    { l.list[0].Version, l.list[0].Features = "old", finished }
func presentIsOld(l *leader)   { l.list[2].Version, l.list[2].Features = "old", finished }
func presentIsMute(l *leader)  { l.list[2].Version, l.list[2].Features = "", 0 }
func aSessionBegins(l *leader) { l.newSessions = 1 }

func TestActivate(t *testing.T) {
	storageIsDown := []raftstore.MemberFeatures{{ID: "s"}}
	for name, c := range map[string]struct {
		active  blockstore.Features // besides finished
		faults  []func(*leader)
		request Request
		refusal string
		gained  blockstore.Features
		fenced  int
	}{
		"quotas come alone": {request: Request{Features: quotas}, gained: quotas},
		"an active feature needs no check": {
			active: quotas, faults: []func(*leader){memberIsDown, presentIsMute}, request: Request{Features: quotas}},
		"an old member spares the absent": {faults: []func(*leader){memberIsOld, absentIsOld},
			request: Request{Features: oneBox}, refusal: "node a runs dfs old, which has no one-box"},
		"an old mount": {faults: []func(*leader){presentIsOld},
			request: Request{Features: quotas}, refusal: `the mount "desk" runs dfs old`},
		"an old absent mount": {faults: []func(*leader){absentIsOld},
			request: Request{Features: quotas}, gained: quotas, fenced: 1},
		"a session never attaches": {faults: []func(*leader){presentIsMute},
			request: Request{Features: quotas}, refusal: "has not reached this leader"},
		"a session begins": {faults: []func(*leader){aSessionBegins}, request: Request{Features: quotas}, gained: quotas},
		"a dry run": {active: oneBox, faults: []func(*leader){absentIsOld},
			request: Request{Features: parity, DryRun: true}},
		"parity needs the storage nodes": {request: Request{Features: parity, StorageNodes: storageIsDown},
			refusal: "node s does not reply, so it may be too old for parity"},
		"the pool does not": {request: Request{Features: blockstore.FeaturePool, StorageNodes: storageIsDown},
			gained: blockstore.FeaturePool},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLeader(t, finished|c.active)
				for _, fault := range c.faults {
					fault(l)
				}
				err := l.activator().Activate(t.Context(), c.request)
				if (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
					t.Errorf("got %v, want %q", err, c.refusal)
				}
				if gained := l.state.Features() &^ (finished | c.active); gained != c.gained || len(l.list) != 3-c.fenced {
					t.Errorf("the cluster has gained %v, and its sessions are %v", gained, l.list)
				}
			})
		})
	}
}

func TestTheSupportedFeaturesActivateOnceNobodyIsInTheWay(t *testing.T) {
	for name, fault := range map[string]func(*leader){"a member is down": memberIsDown, "an old member": memberIsOld,
		"an old mount": presentIsOld, "an absent mount": absentIsOld} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, healthy := newLeader(t, finished), newLeader(t, finished)
				fault(l)
				mended := time.Now().Add(time.Hour)
				a := l.activator()
				a.Replica = beforeEachCheck{l, func() {
					if l.state.Features() != finished || len(l.list) != 3 {
						t.Fatalf("the cluster has %v, and the sessions %v", l.state.Features(), l.list)
					}
					if time.Now().After(mended) {
						l.member, l.list = healthy.member, healthy.list
					}
				}}
				a.ActivateSupported(t.Context())
				if late := time.Since(mended); l.state.Features() != finished|revival || late < 0 || late > retryPauseMax {
					t.Errorf("the cluster has %v, %v after the fault", l.state.Features(), late)
				}
			})
		})
	}
}

type beforeEachCheck struct {
	*leader
	do func()
}

func (b beforeEachCheck) MemberFeatures(ctx context.Context) []raftstore.MemberFeatures {
	b.do()
	return b.leader.MemberFeatures(ctx)
}

func TestLaterFeaturesWaitForFinish(t *testing.T) {
	l := newLeader(t, 0)
	if err := l.activator().Activate(t.Context(), Request{Features: quotas}); !errors.Is(err, errors.KindNotSupported) {
		t.Errorf("before the finish: %v", err)
	}
	status, err := (&service{Activator: l.activator()}).Finish(t.Context(), &upgradepb.FinishRequest{})
	if err != nil || blockstore.Features(status.Active) != blockstore.SupportedFeatures {
		t.Errorf("the finish: %v, %v", status, err)
	}
}

// Released commands word the refusal themselves, and repeat the call after KindAgain.
func TestFinishRepliesWithWhoIsInTheWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		finish := func(fault func(*leader)) (*upgradepb.StatusResponse, error) {
			l := newLeader(t, finished)
			fault(l)
			return (&service{Activator: l.activator()}).Finish(t.Context(), &upgradepb.FinishRequest{})
		}
		for i, fault := range []func(*leader){memberIsDown, memberIsOld, presentIsOld, presentIsMute} {
			if status, err := finish(fault); err != nil || blockstore.Features(status.Active) != finished {
				t.Errorf("fault %d: %v, %v", i, status, err)
			}
		}
		if status, err := finish(absentIsOld); err != nil || blockstore.Features(status.Active) != finished|revival {
			t.Errorf("with an old absent mount: %v, %v", status, err)
		}
		if _, err := finish(func(l *leader) { l.newSessions = math.MaxInt }); !errors.Is(err, errors.KindAgain) {
			t.Errorf("while sessions keep beginning: %v", err)
		}
	})
}

// deposed loses its followers while it proposes the activation.
type deposed struct{ *leader }

func (d deposed) ActivateFeatures(context.Context, blockstore.Features, blockstore.WriterID) error {
	memberIsDown(d.leader)
	return errors.Of(errors.KindUnavailable)
}

// The entry may still commit, so the command must not say that nothing was changed.
func TestFinishReportsAnUnknownOutcome(t *testing.T) {
	l := newLeader(t, finished)
	s := service{Activator: l.activator()}
	s.Replica = deposed{l}
	if _, err := s.Finish(t.Context(), &upgradepb.FinishRequest{}); !errors.Is(err, errors.KindUnavailable) {
		t.Errorf("Finish = %v, want the proposal's error", err)
	}
}
