package raftstore

import (
	"context"
	stderrors "errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/device"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/standbyfeed"
	"dfs/internal/base/chans"
	"dfs/tests/support/expect"
	"dfs/wal"
)

// standbyLogBytes is so small that a test's entries cause checkpoints, and fill the log.
const standbyLogBytes = 32 << 20

// standbyRig is the lone voter a, and its standby in the directory of "standby".
type standbyRig struct {
	*snapshotModel
	t        *testing.T
	progress atomic.Pointer[standbyfeed.Progress]
	stop     func() error // ends the run, and returns the result of Feed
	ended    chan struct{}

	copyDelay time.Duration
	hang      atomic.Pointer[chan struct{}] // the standby reads no call until it is closed
	flushTime atomic.Int64                  // of its device, in nanoseconds
	flushes   atomic.Int64
	expected  standbyfeed.Expected
}

// hangingConn is the standby's end of the feed.
type hangingConn struct {
	net.Conn
	rig *standbyRig
}

func (c hangingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if end := c.rig.hang.Load(); end != nil {
		<-*end
	}
	return n, err
}

type slowDevice struct {
	*device.Device
	rig *standbyRig
}

func (d slowDevice) Flush() error {
	d.rig.flushes.Add(1)
	time.Sleep(time.Duration(d.rig.flushTime.Load()))
	return d.Device.Flush()
}

// lateConn gives nothing to read before a time.
type lateConn struct {
	net.Conn
	from time.Time
}

func (c lateConn) Read(p []byte) (int, error) {
	time.Sleep(time.Until(c.from))
	return c.Conn.Read(p)
}

func newStandbyRig(t *testing.T) *standbyRig {
	c := newCluster(t, "a")
	c.limit.TrailingBytes = 1
	c.capacityBlocks = 1 << 18 // otherwise each change of the host's free space may add a log entry
	c.startAll()
	w := c.writer('x')
	w.write(3, 0, 1, 'o', 1)
	w.must(c.propose(blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(blockstore.FeatureSnapshots),
		Writer: w.ses.Writer}))
	expect.NoError(t, os.MkdirAll(filepath.Join(c.dirOf("standby"), "blocks"), 0o700))
	views := map[blockstore.View]map[wal.Addr]storedBlock{blockstore.Live: {cutLogBlock: {seq: w.seq}}}
	return &standbyRig{snapshotModel: &snapshotModel{w, views}, t: t}
}

func (r *standbyRig) source() standbyfeed.Source { return r.c.leader().Standbys() }

func (r *standbyRig) start(isDraft bool) {
	var own, other standbyfeed.Link
	ownFeed, otherFeed := net.Pipe()
	own.Feed, other.Feed = ownFeed, hangingConn{otherFeed, r}
	ownFetch, otherFetch := net.Pipe()
	own.Fetch, other.Fetch = ownFetch, lateConn{otherFetch, time.Now().Add(r.copyDelay)}
	ctx, cancel := context.WithCancel(context.Background())
	source, ended := r.source(), make(chan struct{})
	r.expected.MayRepair = !isDraft
	source.Expect(r.expected)
	r.progress.Store(new(standbyfeed.Progress))
	var result error
	var running sync.WaitGroup
	running.Go(func() { r.follow(other) })
	running.Go(func() {
		defer close(ended)
		result = source.Feed(ctx, own, standbyfeed.Options{IsDraft: isDraft, LogBytes: standbyLogBytes,
			Report: func(p standbyfeed.Progress) { r.progress.Store(&p) }})
	})
	stop := func() error {
		cancel()
		running.Wait()
		return result
	}
	r.stop, r.ended = stop, ended
	r.t.Cleanup(func() { _ = stop() })
}

func (r *standbyRig) follow(link standbyfeed.Link) {
	var dev *device.Device
	dir := Options{Dir: r.c.dirOf("standby"), Logger: r.c.logger()}
	err := dir.Stopped().Follow(link, func(node, incarnation string, create bool) (_ blockstore.Device, err error) {
		dev, err = device.Open(filepath.Join(dir.Dir, "blocks"),
			device.Options{NodeID: node, ClusterID: incarnation, Create: create, Logger: dir.Logger, NoDirect: true})
		return slowDevice{dev, r}, err
	})
	if dev != nil {
		err = stderrors.Join(err, dev.Close())
	}
	if err != nil {
		r.t.Error(err)
	}
}

// result waits until the run ends by itself.
func (r *standbyRig) result() error {
	select {
	case <-r.ended:
	case <-time.After(time.Minute):
	}
	return r.stop()
}

// build makes a whole standby, which then follows.
func (r *standbyRig) build() {
	r.t.Helper()
	r.start(true)
	expect.NoError(r.t, r.result())
	r.start(false)
	r.awaitSynced()
}

func (r *standbyRig) awaitSynced() {
	r.t.Helper()
	r.c.eventually("the standby has synced", func() bool {
		if chans.Closed(r.ended) {
			r.t.Fatal("the run has ended: ", r.stop())
		}
		return r.progress.Load().Synced >= r.last
	})
}

func (r *standbyRig) copyDir(from, to string) {
	r.t.Helper()
	expect.NoError(r.t, os.RemoveAll(r.c.dirOf(to)))
	copyTree(r.t, r.c.dirOf(from), r.c.dirOf(to))
}

// adopt replaces the node's directory by a recovered copy of the standby.
func (r *standbyRig) adopt() *testNode {
	r.t.Helper()
	_ = r.stop()
	r.c.stop("a")
	r.copyDir("standby", "a")
	dir := r.c.dirOf("a")
	_, incarnation, err := Identity(dir)
	expect.NoError(r.t, err)
	dev := expect.Value(device.Open(filepath.Join(dir, "blocks"),
		device.Options{NodeID: "a", ClusterID: incarnation, Logger: r.c.logger(), NoDirect: true}))
	store := Options{Dir: dir, Device: dev, Logger: r.c.logger()}
	if _, stored, err := store.Stopped().Inspect(); err != nil || stored.Written.IsZero() {
		r.t.Errorf("the standby has no date: %+v, %v", stored, err)
	}
	_, err = store.Stopped().Recover()
	expect.NoError(r.t, stderrors.Join(err, dev.Close()))
	r.c.limit.TrailingBytes = 0 // the default
	r.c.start("a")
	return r.c.leader()
}

func TestAStandbyHasEveryViewAndBecomesAStore(t *testing.T) {
	for seed := range uint64(3) {
		inVirtualTime(t, fmt.Sprint(seed), func(t *testing.T) {
			r, random := newStandbyRig(t), rand.New(rand.NewPCG(seed, 0))
			r.randomSteps(random, 30)
			r.start(true)
			r.randomSteps(random, 30) // beside the copy
			expect.NoError(t, r.result())
			for round := range uint64(3) {
				r.start(false)
				r.randomSteps(random, 20)
				for i := range uint64(6) { // a checkpoint is due in every second round
					r.write(100+10*round+i, 0, 120, 'b', 120)
					time.Sleep(time.Duration(random.IntN(2000)) * time.Millisecond)
				}
				_ = r.stop()
			}
			r.start(false)
			r.awaitSynced()
			state := r.c.leader().encodedState()

			adopted := r.adopt()
			r.verify(adopted)
			adopted.check(t, r.last, 125, 0, 120, 'b')
			if len(adopted.encodedState()) != len(state) || adopted.Status().FirstLogIndex < r.last/2 {
				t.Errorf("the state differs, or the standby has not cut its log: %+v", adopted.Status())
			}

			r.start(false)
			r.randomSteps(random, 10)
			r.awaitSynced()
			r.verify(r.adopt()) // the standby has gone on following the store that was made of it
		})
	}
}

func TestADraftWhoseLogFillsDuringItsCopyBecomesWhole(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := newStandbyRig(t)
		r.copyDelay = 25 * time.Second
		r.start(true)
		for i := range int64(50) {
			time.Sleep(300 * time.Millisecond)
			r.write(20, 0, 120, byte(i), max(0, 120-120*i))
		}
		if p := r.progress.Load(); p.Synced == r.last || p.UsedBytes > standbyLogBytes {
			t.Errorf("the log has no bound: %+v", p)
		}
		expect.NoError(t, r.result())
		r.adopt().check(t, r.last, 20, 0, 120, 49)
	})
}

func TestAStandbyWithoutLaterEntriesBecomesAStore(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := newStandbyRig(t)
		r.build()
		r.adopt().check(t, r.last, 3, 0, 1, 'o')
	})
}

func TestTheEndOfARunSendsTheLastChanges(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := newStandbyRig(t)
		r.build()
		r.write(20, 0, 1, 'l', 1)
		r.adopt().check(t, r.last, 20, 0, 1, 'l')
	})
}

func TestAStandbyProvesARolledBackStoreOld(t *testing.T) {
	for _, laterWrites := range []uint64{0, 10} {
		inVirtualTime(t, fmt.Sprint(laterWrites, " later writes"), func(t *testing.T) {
			r := newStandbyRig(t)
			r.build()
			restart := func(between func()) {
				_ = r.stop()
				r.c.stop("a")
				between()
				r.c.start("a")
			}
			restart(func() { r.copyDir("a", "image") })
			r.start(false)
			seq := r.seq
			for i := range uint64(3) {
				r.write(20+i, 0, 1, 'n', 1)
			}
			r.awaitSynced()

			restart(func() { r.copyDir("image", "a") }) // the next term is the same again
			r.seq = seq
			for i := range laterWrites {
				r.write(20+i, 0, 1, 'o', 1)
			}
			r.start(false)
			if ahead, isAhead := stderrors.AsType[standbyfeed.AheadError](r.result()); !isAhead || ahead.Written.IsZero() {
				t.Fatalf("the standby is not ahead: %v", r.stop())
			}
			r.adopt().check(t, 0, 22, 0, 1, 'n')
		})
	}
}

func TestTheLogIsKeptForAStandbyThatIsAway(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := newStandbyRig(t)
		r.c.stop("a")
		r.c.limit.FollowerLogBytes = 1 << 20
		r.c.start("a")
		r.build()
		time.Sleep(2 * raftlog.DeferFor) // the copy has kept the log so far
		away := func(logFrom, vdisk uint64) {
			_ = r.stop()
			r.source().Expect(standbyfeed.Expected{LogFrom: logFrom})
			r.write(vdisk, 0, 8, 'k', 8)
			r.write(vdisk, 0, 8, 'k', 0)
			r.c.checkpoint(r.c.leader())
			r.start(false)
		}
		away(r.progress.Load().Synced, 20)
		r.awaitSynced()
		away(math.MaxUint64, 21)
		if err := r.result(); !stderrors.Is(err, standbyfeed.ErrBehind) {
			t.Fatalf("got %v, want a standby that is behind", err)
		}
	})
}

func TestAnImportLeavesTheStandbysDiskToItsLog(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := newStandbyRig(t)
		r.build()
		time.Sleep(time.Minute)
		r.flushTime.Store(int64(time.Second))
		r.flushes.Store(0)
		for i := range uint64(30) { // 14 MiB in 15 s
			r.write(100+i, 0, 120, 'b', 120)
			time.Sleep(500 * time.Millisecond)
		}
		if slices := r.flushes.Load(); slices > 2 || r.progress.Load().Synced < r.last-1 {
			t.Fatalf("during the import, %d slices were applied, and the log has %+v", slices, r.progress.Load())
		}
		time.Sleep(20 * time.Second)
		applied := diskUsage(t, filepath.Join(r.c.dirOf("standby"), "blocks"))
		if slices := r.flushes.Load(); slices < 10 || applied < 14<<20 {
			t.Fatalf("after the import, %d slices with %d bytes are applied", slices, applied)
		}
	})
}

func TestQuietEntriesDoNotWakeTheStandbysDisk(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := newStandbyRig(t)
		r.build()
		synced := r.progress.Load().Synced
		quiet := r.c.propose(blockstore.Command{Kind: blockstore.CmdOpenWriter, Token: blockstore.Token{'q'}, TTLMilli: 1000})
		time.Sleep(time.Minute)
		if p := r.progress.Load(); p.Synced != synced || p.Covered < quiet.Index || !p.Lacks.IsZero() || time.Since(p.Moved) > 5*time.Second {
			t.Fatalf("after the quiet entry %d: %+v", quiet.Index, p)
		}
		r.write(20, 0, 1, 'c', 1)
		time.Sleep(time.Second)
		if p := r.progress.Load(); p.Synced < r.last {
			t.Fatalf("a second after the change %d: %+v", r.last, p)
		}
	})
}

func TestStoreAndStandbyMendEachOther(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := newStandbyRig(t)
		r.write(20, 0, 1, 's', 1)
		r.write(21, 0, 1, 't', 1)
		r.build()
		_ = r.stop()
		r.c.checkpoint(r.c.leader())
		r.c.stop("a")
		r.c.rot("a", 0, 's')
		r.c.rot("standby", 0, 't')
		r.c.start("a")

		r.source().Expect(standbyfeed.Expected{MayRepair: true})
		started := make(chan struct{})
		time.AfterFunc(3*time.Second, func() {
			r.start(false)
			close(started)
		})
		r.c.leader().check(t, r.last, 20, 0, 1, 's')
		<-started
		time.Sleep(11 * time.Minute) // until the standby's first scrub
		r.adopt().check(t, r.last, 21, 0, 1, 't')
	})
}
