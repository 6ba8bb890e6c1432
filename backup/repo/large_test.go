package repo_test

import (
	"cmp"
	"context"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	"dfs/backup/archive"
	"dfs/backup/repo/format"
	"dfs/backup/repo/save"
	"dfs/backup/repo/unattended"
	"dfs/backup/target"
	"dfs/internal/base/errors"
	"dfs/internal/client/backupjob"
	"dfs/node/jobs"
	"dfs/tests/support/expect"
	"dfs/wal"
)

// metered counts the downloads since a root was last written. So it leaves out those of a job's backup.
type metered struct {
	target.Target
	// synthetic has further entries for the listing of each directory. A synthetic pack reads as an empty one.
	synthetic map[string][]target.Object

	mu    sync.Mutex
	reads map[format.Name]int
	bytes map[format.Kind]int
}

func newMetered(t target.Target) *metered {
	return &metered{Target: t, synthetic: map[string][]target.Object{},
		reads: map[format.Name]int{}, bytes: map[format.Kind]int{}}
}

func (m *metered) List(ctx context.Context, dir string) ([]target.Object, error) {
	list, err := m.Target.List(ctx, dir)
	if dir == format.KindPack.Dir() {
		list = nil
		for _, digit := range "0123456789abcdef" {
			list = append(list, target.Object{Name: path.Join(dir, string(digit)), Dir: true})
		}
	}
	return append(list, m.synthetic[dir]...), err
}

func (m *metered) addSynthetic(n format.Name, size int64) {
	dir := path.Dir(n.String())
	m.synthetic[dir] = append(m.synthetic[dir], target.Object{Name: n.String(), Size: size})
}

func (m *metered) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	b, err := m.Target.Get(ctx, name, offset, length)
	n, _ := format.ParseName(name)
	if err != nil && n.Kind == format.KindPack && len(m.synthetic[path.Dir(name)]) > 0 {
		return format.Seal(n, format.Begin(nil)), nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reads[n]++
	m.bytes[n.Kind] += len(b)
	return b, err
}

func (m *metered) Put(ctx context.Context, name string, data []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if below("roots/")(name) {
		clear(m.reads)
		clear(m.bytes)
	}
	return m.Target.Put(ctx, name, data)
}

// nightly is a daily job on a node that keeps running.
type nightly struct {
	*world
	meter  *metered
	task   jobs.Task
	audits unattended.Audits
}

func newNightly(t testing.TB) *nightly {
	w := newWorld(t)
	w.taken = time.Date(2020, 1, 15, 3, 0, 0, 0, time.UTC)
	meter := newMetered(w.stored)
	return &nightly{world: w.through(meter), meter: meter, task: w.keepOne()}
}

func (n *nightly) night() (jobs.Outcome, error) {
	n.taken = n.taken.AddDate(0, 0, 1)
	run := unattended.Run{Task: n.task, Cluster: n.source(), Repo: n.repo, Audits: &n.audits}
	err := run.Do(ctx)
	return run.Outcome, err
}

// A synthetic file has 4 GiB, and fills one index part.
const (
	firstSyntheticIno = 100
	framesPerFile     = 4096
	framesPerPack     = 16
	frameBytes        = 1 << 20
)

// backUpSynthetic makes a first backup, and adds synthetic files to it.
func (n *nightly) backUpSynthetic(files uint64) {
	const frameBlocks = frameBytes / wal.BlockSize
	name, root := n.backup().Root, n.newest()
	var parts []format.Part
	for file := range files {
		var entries []format.Entry
		var pack format.Pack
		for i := range uint64(framesPerFile) {
			if i%framesPerPack == 0 {
				pack = format.Pack{ID: format.ID(n.random.Uint64()), Size: framesPerPack * frameBytes}
				n.meter.addSynthetic(pack.Stored().Name, int64(pack.Size))
				root.Packs = append(root.Packs, pack)
			}
			entries = append(entries, format.Entry{
				VDisk: firstSyntheticIno + file, Block: i * frameBlocks, Count: frameBlocks,
				Frame: format.Frame{Pack: pack.ID, Offset: uint32(i % framesPerPack * frameBytes), Length: frameBytes,
					Sum: n.random.Uint32(), Blocks: frameBlocks}})
		}
		part, b := format.EncodePart(format.NewID(), entries)
		must(n, n.repo.Put(ctx, part.Stored(), b))
		parts = append(parts, part)
	}
	root.Parts = append(parts, root.Parts...)
	slices.SortFunc(root.Packs, func(a, b format.Pack) int { return cmp.Compare(a.ID, b.ID) })
	must(n, n.repo.Put(ctx, format.Stored{Name: name, Twice: true}, root.Encode(name)))
}

// BenchmarkAMonthOfAJob reports what verify and prune download in an average night, apart from packs. The repository
// has 12 monthly and 7 daily backups. Each backup changes 2% of the files, and one in a week passes fsck.
func BenchmarkAMonthOfAJob(b *testing.B) {
	b.Run("200GB", func(b *testing.B) { benchmarkMonth(b, 47) })
	b.Run("2TB", func(b *testing.B) { benchmarkMonth(b, 470) })
}

func benchmarkMonth(b *testing.B, files uint64) {
	const nights = 30
	n := newNightly(b)
	n.options = save.Options{}
	n.task.Keep = backupjob.Retention{Daily: 7, Monthly: 12}
	n.fsck = func(context.Context, string, archive.LeftOut) (string, error) {
		if n.taken.Weekday() != time.Sunday {
			return "", errors.Of(errors.KindUnavailable)
		}
		return "", nil
	}
	change := func() {
		for range (files + 49) / 50 {
			n.write(firstSyntheticIno+n.random.Uint64N(files), 1, 1)
		}
	}
	n.backUpSynthetic(files)
	for _, days := range slices.Concat(slices.Repeat([]int{30}, 11), slices.Repeat([]int{1}, 6)) {
		n.taken = n.taken.AddDate(0, 0, days)
		change()
		n.backup()
	}
	expect.Value(n.night()) // reads everything back

	bytes := map[format.Kind]int{}
	for b.Loop() {
		for range nights {
			change()
			if outcome := expect.Value(n.night()); !outcome.Whole || outcome.Damage != "" {
				b.Fatalf("%+v", outcome)
			}
			for kind, count := range n.meter.bytes {
				bytes[kind] += count
			}
		}
	}
	for _, kind := range []format.Kind{format.KindRoot, format.KindIndex, format.KindChecks} {
		b.ReportMetric(float64(bytes[kind])/1e6/nights/float64(b.N), kind.Dir()+"-MB/night")
	}
	b.ReportMetric(float64(len(n.stored.Names("roots/"))/2), "backups")
}
