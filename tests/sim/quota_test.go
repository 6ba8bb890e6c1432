package sim

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/fileserver"
	"dfs/fs"
	"dfs/fs/fsck"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/quota"
	"dfs/tests/support/tier"
)

// The first directory keeps the limit quotaCap. The others get and lose quotas all the time.
var (
	quotaPaths = []string{"/cap", "/cap/in", "/free", "/free/in"}
	quotaCap   = quota.Amount{Blocks: 90, Files: 40}
)

// quotaRun is a workload of writes and renames under changing quotas.
type quotaRun struct {
	w    *world
	dirs []fs.Ino // those of quotaPaths, then some that move about

	*quotaCounts
}

// quotaCounts are the cases that the workload should reach.
type quotaCounts struct {
	exceeded, crossed, changed, walking atomic.Int64
}

// TestQuotaSeeds: under faults the use never passes a limit, and in the end the ledger and all labels are exact.
func TestQuotaSeeds(t *testing.T) {
	runQuotaSeeds(t, 0, number(t, "DFS_SIM_QUOTA_SEEDS", 2))
}

func TestFurtherQuotaSeeds(t *testing.T) {
	tier.Long(t)
	if reachedAll := runQuotaSeeds(t, firstFurtherSeed(t), 2); !reachedAll && !t.Failed() {
		tier.MissedEvent(t, "the workload has missed a case")
	}
}

func runQuotaSeeds(t *testing.T, first, seeds int) (reachedAll bool) {
	var sum quotaCounts
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			script(t, func(w *world, m *mount) {
				w.startMount(w.newMount("m1"))
				w.startMount(w.newMount("m2"))
				q := &quotaRun{w: w, quotaCounts: &sum}
				defer w.operator.disconnect()
				files, _, ctx := m.now()
				if err := q.prepare(ctx, files); err != nil {
					w.fail("preparing the quotas: %v", err)
					return
				}
				q.run(uint64(seed))
				q.checkAtRest()
			})
		})
	}
	counts := []int64{sum.exceeded.Load(), sum.crossed.Load(), sum.changed.Load(), sum.walking.Load()}
	t.Logf("EDQUOT, EXDEV, changes, walks seen: %v", counts)
	return !slices.Contains(counts, 0)
}

func (q *quotaRun) prepare(ctx context.Context, files *fileserver.FileServer) error {
	for i := range 16 {
		parent, name := fs.RootIno, fmt.Sprint("d", i)
		switch {
		case i >= len(quotaPaths):
			parent = q.dirs[i-len(quotaPaths)]
		case i%2 == 1:
			parent, name = q.dirs[i-1], "in"
		default:
			name = quotaPaths[i][1:]
		}
		e, err := files.Mkdir(ctx, nobody, parent, name, 0o777)
		if err != nil {
			return err
		}
		q.dirs = append(q.dirs, e.Attr.Ino)
	}
	if err := files.SyncAll(ctx); err != nil {
		return err
	}
	if err := q.w.operator.connect(ctx); err != nil {
		return err
	}
	_, err := q.w.operator.client.SetQuota(ctx, quotaPaths[0],
		admin.QuotaLimits{Bytes: new(uint64(quotaCap.Blocks * quota.BlockSize)), Files: new(uint64(quotaCap.Files))})
	q.awaitWalks()
	return err
}

func (q *quotaRun) run(seed uint64) {
	w := q.w
	var tasks sync.WaitGroup
	var over atomic.Bool
	seeds := rand.New(rand.NewPCG(seed, 0))
	repeat := func(pause time.Duration, step func(*rand.Rand)) {
		rng := rand.New(rand.NewPCG(seed, seeds.Uint64()))
		tasks.Go(func() {
			for ; !over.Load(); time.Sleep(pause) {
				step(rng)
			}
		})
	}
	for _, m := range w.mounts {
		repeat(30*time.Millisecond, func(rng *rand.Rand) { q.step(m, rng) })
	}
	repeat(300*time.Millisecond, q.change)
	repeat(10*time.Millisecond, func(*rand.Rand) { q.ledger() })
	time.Sleep(w.calm())
	s := &schedule{w: w, rng: seeds, end: make(chan struct{}), ill: map[*node]bool{}, rots: w.nodes[0]}
	s.run(faultsFor, faultsEvery)
	close(s.end)
	w.healed()
	for _, n := range w.members() {
		if n.disk.Calm(); n.replica() == nil {
			w.restart(n, 0)
		}
	}
	time.Sleep(w.calm())
	over.Store(true)
	tasks.Wait()
}

func (q *quotaRun) change(rng *rand.Rand) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	path, client := quotaPaths[1+rng.IntN(len(quotaPaths)-1)], q.w.operator.client
	err := client.RemoveQuota(ctx, path)
	if errors.Is(err, errors.KindNotExist) {
		_, err = client.SetQuota(ctx, path, admin.QuotaLimits{Bytes: new(uint64(40+rng.IntN(200)) * quota.BlockSize)})
	}
	if err == nil {
		q.changed.Add(1)
	}
}

func (q *quotaRun) step(m *mount, rng *rand.Rand) {
	m.runs()
	files, _, ctx := m.now()
	if files == nil {
		return
	}
	i, to, name := rng.IntN(len(q.dirs)), q.dirs[rng.IntN(len(q.dirs))], fmt.Sprint("f", rng.IntN(4))
	var err error
	switch rng.IntN(8) {
	case 0:
		err = files.Unlink(ctx, nobody, q.dirs[i], name)
	case 1, 2:
		err = files.Rename(ctx, nobody, q.dirs[i], name, to, fmt.Sprint("f", rng.IntN(4)), 2*rng.Uint32N(2))
	case 3, 4:
		var parent fs.Entry
		if parent, err = files.Lookup(ctx, nobody, q.dirs[i], ".."); err == nil {
			err = files.Rename(ctx, nobody, parent.Attr.Ino, fmt.Sprint("d", i), to, fmt.Sprint("d", i), 0)
		}
	default:
		var h fs.Handle
		if _, h, _, err = files.Create(ctx, nobody, q.dirs[i], name, 0o666, rdwr|syscall.O_TRUNC); err == nil {
			_, err = files.Write(ctx, h, make([]byte, 1+rng.IntN(48<<10)), 0, fs.WriteOptions{})
			_ = files.Release(ctx, h) // faults may lose the write
		}
	}
	if errors.Is(err, errors.KindQuota) {
		q.exceeded.Add(1)
	} else if errors.Is(err, errors.KindCrossDevice) {
		q.crossed.Add(1)
	}
}

// ledger checks and returns the leader's ledger, or nil.
func (q *quotaRun) ledger() (l *quota.Ledger) {
	_, r := q.w.leader()
	if r == nil {
		return nil
	}
	r.View(func(s *blockstore.State, _ uint64) { l = new(s.Quotas().Clone()) })
	if used := l.Used()[uint64(q.dirs[0])]; !quotaCap.Covers(used) && q.w.ok() {
		q.w.fail("%+v is used of the quota %+v", used, quotaCap)
	}
	q.walking.Add(int64(min(1, len(l.Walks))))
	return l
}

func (q *quotaRun) awaitWalks() {
	for range 120 {
		if l := q.ledger(); l != nil && len(l.Walks) == 0 {
			return
		}
		time.Sleep(time.Second)
	}
	q.w.fail("the walks do not end: %+v", q.ledger())
}

func (q *quotaRun) checkAtRest() {
	w, ctx := q.w, context.Background()
	for _, m := range w.mounts {
		_ = m.stop() // it reports what faults have lost
	}
	q.awaitWalks()
	img := w.checkAtRest()
	if !w.ok() {
		return
	}
	if err := checkQuotaImage(ctx, img); err != nil {
		w.fail("%v", err)
	}
}

func checkQuotaImage(ctx context.Context, img *image) error {
	state, err := blockstore.DecodeState(img.state)
	if err != nil {
		return err
	}
	if report, err := fsck.Check(ctx, img, fsck.Options{Quotas: &state.Quotas().Ledger}); err != nil || !report.Clean() {
		return fmt.Errorf("fsck: %+v, %v", report, err)
	}
	return checkLabels(ctx, img, layout.RootIno, 0)
}

// checkLabels finds an inode that has escaped a walk. The directories of quotaRun fit in their inodes.
func checkLabels(ctx context.Context, img *image, ino, within uint64) (failure error) {
	in, err := img.inode(ctx, fs.Ino(ino))
	switch {
	case err != nil:
		return err
	case in.Quota.Within != within:
		return fmt.Errorf("inode %d has the label %+v in tree %d", ino, in.Quota, within)
	case !in.IsDir() || in.Flags&layout.FlagInline == 0:
		return nil
	}
	err = layout.OpenDir(in, nil).Iterate(0, func(e layout.Entry) bool {
		if e.Name != "." && e.Name != ".." {
			failure = checkLabels(ctx, img, e.Ino, in.Tree())
		}
		return failure == nil
	})
	return cmp.Or(err, failure)
}
