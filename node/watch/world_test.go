package watch

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/blockstore/leading"
	"dfs/blockstore/raftstore"
	"dfs/internal/wire/watchpb"
	"dfs/node/observe/notify"
	"dfs/node/snapshots"
	"dfs/tests/support/expect"
)

// world has the members a and b, which share one state machine, and the servers of their targets.
type world struct {
	t     *testing.T
	dir   string
	nodes map[string]*member

	mu        sync.Mutex
	state     *blockstore.State
	index     uint64
	leader    string
	cutOff    string // a node that reaches no leader
	faults    []admin.Warning
	warnings  []admin.Warning
	unlocks   []admin.Unlock
	files     files
	space     blockstore.Space
	broken    notify.Kind // deliveries of this kind hang until their timeout
	attempts  int         // of those
	delivered []string    // "node:event"
}

type member struct {
	w       *world
	id      string
	service service
	stop    func()
	changes chan blockstore.Leadership
}

// simulate runs script with a as the leader, and with one webhook.
func simulate(t *testing.T, script func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, dir: t.TempDir(), nodes: map[string]*member{}, state: blockstore.NewState(), leader: "a", index: 1,
			files: newFiles()}
		w.state.Apply(1, blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(blockstore.FeatureCatalog)})
		w.restart("a")
		w.restart("b")
		w.add(&watchpb.AddTargetRequest{Url: "http://127.0.0.1/secret"})
		w.expect(time.Minute)
		script(w)
	})
}

func (w *world) restart(id string) {
	if old := w.nodes[id]; old != nil {
		old.stop()
	}
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	m := &member{w: w, id: id, stop: func() { cancel(); running.Wait() }, changes: make(chan blockstore.Leadership, 1)}
	m.changes <- m.Leadership()
	m.service.Watcher = New(Options{Node: id, File: filepath.Join(w.dir, id), Replica: m, Status: m.status, Send: m.send,
		Drift: w.drift, Log: slog.New(slog.DiscardHandler)})
	running.Go(func() { m.service.Run(ctx) })
	running.Go(func() { leading.Run(ctx, m, func(ctx context.Context, _ uint64) { m.service.SampleUsage(ctx) }) })
	w.t.Cleanup(m.stop)
	w.nodes[id] = m
}

func (w *world) service() service { return w.nodes[w.leader].service }

func (w *world) add(in *watchpb.AddTargetRequest) string {
	return expect.Value(w.service().AddTarget(w.t.Context(), in)).GetId()
}

func (w *world) overview() *watchpb.OverviewResponse {
	return expect.Value(w.service().Overview(w.t.Context(), nil))
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) drift() (d snapshots.Drift) {
	w.locked(func() { d = w.files.read() })
	return d
}

func (w *world) lastIndex() (index uint64) {
	w.locked(func() { index = w.index })
	return index
}

// fail makes exactly these disks fail.
func (w *world) fail(disks ...string) {
	w.locked(func() {
		w.faults = nil
		for _, d := range disks {
			w.faults = append(w.faults, admin.Warning{Kind: admin.FaultDisk, Subject: d})
		}
	})
}

func (w *world) changeLeader() {
	w.locked(func() { w.leader = map[string]string{"a": "b", "b": "a"}[w.leader] })
	for _, m := range w.nodes {
		m.changes <- m.Leadership()
	}
}

// pass lets time pass, and returns what has been delivered since the last call.
func (w *world) pass(d time.Duration) (got []string) {
	time.Sleep(d)
	synctest.Wait()
	w.locked(func() { got, w.delivered = w.delivered, nil })
	return got
}

func (w *world) expect(d time.Duration, want ...string) {
	w.t.Helper()
	if got := w.pass(d); !slices.Equal(got, want) {
		w.t.Fatalf("within %v: got [%.300s], want %v", d, strings.Join(got, " "), want)
	}
}

func (m *member) Propose(ctx context.Context, cmd blockstore.Command) (result blockstore.Result, err error) {
	if err = m.ProveLeadership(ctx); err == nil {
		m.w.locked(func() { m.w.index++; result, _ = m.w.state.Apply(m.w.index, cmd) })
	}
	return result, err
}

func (m *member) ProveLeadership(context.Context) error {
	if !m.Leadership().Self {
		return errors.New("not the leader")
	}
	return nil
}

func (m *member) Leadership() (l blockstore.Leadership) {
	m.w.locked(func() {
		if m.w.cutOff != m.id {
			l = blockstore.Leadership{Leader: blockstore.NodeID(m.w.leader), Self: m.w.leader == m.id}
		}
	})
	return l
}

func (m *member) WatchLeadership(context.Context) <-chan blockstore.Leadership { return m.changes }

func (m *member) View(f func(*blockstore.State, uint64)) {
	m.w.locked(func() { f(m.w.state, m.w.index) })
}

func (m *member) status(context.Context) (*admin.Status, error) {
	s := &admin.Status{Verdict: admin.Down, Nodes: []admin.Node{{ID: "a"}, {ID: "b"}}}
	if m.Leadership().Leader != "" {
		m.w.locked(func() { s.Faults, s.Warnings, s.Leader = m.w.faults, m.w.warnings, &raftstore.Status{Space: m.w.space} })
		m.w.locked(func() { s.Encryption = &admin.Encryption{Unlocks: m.w.unlocks} })
		if s.Verdict = admin.Healthy; len(s.Faults) > 0 {
			s.Verdict = admin.Degraded
		}
	}
	return s, nil
}

func (m *member) send(target *notify.Target, ctx context.Context, message notify.Message) error {
	var hangs bool
	m.w.locked(func() {
		if hangs = target.Kind == m.w.broken; hangs {
			m.w.attempts++
		} else {
			m.w.delivered = append(m.w.delivered, message.Node+":"+string(message.Event))
		}
	})
	if !hangs {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, notify.Timeout)
	defer cancel()
	<-ctx.Done()
	return ctx.Err()
}
