package autocheck

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/internal/base/pace"
	"dfs/internal/base/retry"
	"dfs/internal/client/checkrecord"
	"dfs/internal/client/compare"
	"dfs/internal/wire/blockpb"
	"dfs/internal/wire/checkpb"
	"dfs/tests/support/expect"
)

const day = 24 * time.Hour

// fakeCluster is one state machine with changing leaders.
type fakeCluster struct {
	t        *testing.T
	leader   service
	powerOff func()

	mu    sync.Mutex
	state *blockstore.State
	fakeConditions
}

type fakeConditions struct {
	poolFree             uint64
	healing, memberOff   bool
	hashes               []string // of each member's chunks
	pages                uint64   // of the store; each takes a second
	problems             []fsck.Problem
	fsckTakes            time.Duration
	fscks, read, repairs int // counts of the fscks that began, the pages of the first member, and the repairs
}

func simulate(t *testing.T, script func(t *testing.T, c *fakeCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &fakeCluster{t: t, state: blockstore.NewState()}
		c.fakeConditions = fakeConditions{poolFree: 1000, hashes: []string{"x", "x", "x"}, pages: 1}
		c.apply(blockstore.Command{Kind: blockstore.CmdActivateFeatures,
			Value: uint64(blockstore.SupportedFeatures | blockstore.FeaturePool)})
		c.apply(blockstore.Command{Kind: blockstore.CmdSetSetting, Name: blockstore.SettingCapacityBlocks, Value: 1000})
		c.powerOn()
		script(t, c)
		c.powerOff()
	})
}

// powerOn starts a new leader.
func (c *fakeCluster) powerOn() {
	r := New(Options{Replica: c, Pool: c, WithMembers: c.withMembers, Fsck: c.fsck, Log: slog.New(slog.DiscardHandler)})
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() { r.Run(ctx) })
	c.leader = service{r: r}
	c.powerOff = func() {
		cancel()
		running.Wait()
	}
}

func (c *fakeCluster) set(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

func (c *fakeCluster) now() (now fakeConditions) {
	c.set(func() { now = c.fakeConditions })
	return now
}

// after lets time pass, and returns the record.
func (c *fakeCluster) after(d time.Duration) checkrecord.Record {
	time.Sleep(d)
	synctest.Wait()
	return expect.Value(In(c))
}

// startNow sets a weekly schedule that begins at once.
func (c *fakeCluster) startNow() {
	expect.Value(c.leader.SetSchedule(c.t.Context(), &checkpb.Schedule{EverySeconds: int64(7 * day / time.Second)}))
}

func (c *fakeCluster) snapshots() (count int) {
	c.set(func() { count = len(c.state.Snapshots()) })
	return count
}

func (c *fakeCluster) apply(cmd blockstore.Command) {
	expect.NoError(c.t, expect.Value(c.Propose(c.t.Context(), cmd)).Err)
}

func (c *fakeCluster) Propose(_ context.Context, cmd blockstore.Command) (res blockstore.Result, _ error) {
	c.set(func() { res, _ = c.state.Apply(c.state.Applied()+1, cmd) })
	return res, nil
}

func (c *fakeCluster) View(f func(*blockstore.State, uint64)) {
	c.set(func() { f(c.state, c.state.Applied()) })
}

func (c *fakeCluster) Blocks(context.Context) (used, available uint64, _ error) {
	return 1000, c.now().poolFree, nil
}

func (c *fakeCluster) IsWhole() bool { return !c.now().healing }

func (c *fakeCluster) fsck(ctx context.Context, _ blockstore.View, _ *pace.Pacer) (*fsck.Report, error) {
	c.set(func() { c.fscks++ })
	return &fsck.Report{Problems: c.now().problems}, retry.Sleep(ctx, c.now().fsckTakes)
}

func (c *fakeCluster) withMembers(_ context.Context, f func([]compare.Member) error) error {
	if c.now().memberOff {
		return errors.New(errors.KindUnavailable, "node c does not answer")
	}
	var members []compare.Member
	for i, hash := range c.now().hashes {
		id := string(rune('a' + i))
		members = append(members, compare.Member{ID: id, Conn: fakeMember{c: c, id: id, hash: hash}})
	}
	return f(members)
}

// fakeMember is a connection, and a copy of it is a stream. A page has one chunk, and a repair changes nothing.
type fakeMember struct {
	grpc.ClientStream
	c        *fakeCluster
	id, hash string
	ctx      context.Context
	request  *blockpb.ChunkHashesRequest
}

func (m fakeMember) Invoke(context.Context, string, any, any, ...grpc.CallOption) error {
	m.c.set(func() { m.c.repairs++ })
	return nil
}

func (m fakeMember) NewStream(ctx context.Context, _ *grpc.StreamDesc, _ string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	m.ctx = ctx
	return &m, nil
}

func (m *fakeMember) CloseSend() error { return nil }

func (m *fakeMember) SendMsg(in any) error {
	m.request, _ = in.(*blockpb.ChunkHashesRequest)
	return nil
}

func (m *fakeMember) RecvMsg(out any) error {
	page, isPage := out.(*blockpb.ChunkHashesResponse)
	switch {
	case !isPage:
		return nil
	case m.request == nil:
		return io.EOF
	case m.id == "a":
		m.c.set(func() { m.c.read++ })
	}
	n := m.request.After.GetChunk() + 1
	m.request = nil
	page.Chunks = []*blockpb.ChunkHash{{Chunk: n, Hash: []byte(m.hash)}}
	if n < m.c.now().pages {
		page.StoppedAt = &blockpb.ChunkID{Chunk: n}
	}
	return retry.Sleep(m.ctx, time.Second)
}
