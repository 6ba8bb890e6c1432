package snaprestore

import (
	"fmt"
	"math/rand/v2"
	"path"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/pool/slot"
	"dfs/tests/support/tier"
)

// model changes a small tree at random, and restores parts of it.
type model struct {
	*world
	r     *rand.Rand
	views []blockstore.View
	trees []tree
}

// pick returns a path whose directory exists. Names are few, so that types and files meet at them.
func (m *model) pick() string {
	p := "/"
	for {
		p = path.Join(p, string(rune('a'+m.r.IntN(3))))
		attr, err := m.find(p)
		if err != nil || attr.Mode&syscall.S_IFMT != syscall.S_IFDIR || m.r.IntN(4) == 0 {
			return p
		}
	}
}

func (m *model) size() int {
	return 1 + m.r.IntN([]int{100, 5000, 100 << 10, 600 << 10}[m.r.IntN(4)])
}

func (m *model) change() {
	p := m.pick()
	attr, err := m.find(p)
	if err != nil {
		m.create(p)
		return
	}
	other, isRegular := m.pick(), attr.Mode&syscall.S_IFMT == syscall.S_IFREG
	switch m.r.IntN(10) {
	case 0:
		m.removeAll(p)
	case 1, 2: // the calls refuse some pairs
		flags := []uint32{0, unix.RENAME_EXCHANGE}[m.r.IntN(2)]
		_ = m.Rename(ctx, nil, m.dirOf(p), path.Base(p), m.dirOf(other), path.Base(other), flags)
	case 3:
		_, _ = m.Link(ctx, nil, attr.Ino, m.dirOf(other), path.Base(other))
	case 4:
		_, _ = m.SetAttr(ctx, nil, attr.Ino, 0, fs.SetAttr{Mode: new(m.r.Uint32N(0o10000)), UID: new(m.r.Uint32N(3))})
	case 5:
		value := strings.Repeat(fmt.Sprint(m.r.IntN(10)), min(m.size(), 60<<10))
		_ = m.SetXattr(ctx, nil, attr.Ino, fmt.Sprint("trusted.", m.r.IntN(4)), []byte(value), 0)
	default:
		if isRegular {
			m.changeContents(p, attr)
		}
	}
}

func (m *model) create(p string) {
	var err error
	switch m.r.IntN(10) {
	case 0, 1, 2, 3:
		m.mkdir(p)
	case 4:
		_, err = m.Symlink(ctx, nil, m.dirOf(p), path.Base(p), strings.Repeat("t", min(m.size(), 4000)))
	case 5:
		_, err = m.Mknod(ctx, nil, m.dirOf(p), path.Base(p), syscall.S_IFCHR|0o600, 1+m.r.Uint32N(3))
	case 6:
		m.write(p, 0, byte(m.r.Uint32()), m.size())
	default:
		m.writePooled(p, byte(m.r.Uint32()), 1+m.r.IntN(2))
	}
	must(m.t, err)
}

func (m *model) changeContents(p string, before fs.Attr) {
	off := uint64(m.size() - 1)
	if m.r.IntN(8) == 0 {
		off += 40 << 20 // in another map page
	}
	switch m.r.IntN(6) {
	case 0:
		m.set(p, fs.SetAttr{Size: &off})
	case 1:
		modes := []uint32{0, unix.FALLOC_FL_KEEP_SIZE, unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE}
		h := m.open(p)
		must(m.t, m.Allocate(ctx, nil, h, off, uint64(m.size()), modes[m.r.IntN(len(modes))]))
		must(m.t, m.Release(ctx, h))
	default:
		m.write(p, off, byte(m.r.Uint32()), m.size())
	}
	if m.r.IntN(2) == 0 {
		m.move(p, off/slot.PieceBytes, 4)
	}
	if m.r.IntN(3) == 0 { // as a tag editor does
		m.set(p, fs.SetAttr{Mtime: &before.Mtime})
	}
}

// round restores a random path from a random snapshot, and checks the result.
func (m *model) round() {
	for range 4 + m.r.IntN(16) {
		m.change()
	}
	before, undo := m.tree(), m.snapshot()
	m.views, m.trees = append(m.views, undo), append(m.trees, before)
	i := m.r.IntN(len(m.views))
	old := m.trees[i]
	opt := Options{Path: "/", Delete: m.r.IntN(2) == 0, Revives: m.r.IntN(5) > 0}
	opt.OnlyMissing = !opt.Delete && m.r.IntN(3) == 0
	if paths := old.paths(); m.r.IntN(2) == 0 {
		opt.Path = paths[m.r.IntN(len(paths))]
	}
	dry, err := m.plan(m.views[i], opt)
	if err != nil && strings.Contains(err.Error(), "is no directory now") {
		return
	}
	must(m.t, err)
	forecast, err := dry.Run(ctx, nil)
	must(m.t, err)

	pooled := m.pooledBlocks()
	named, movesTo, noting := map[string]bool{}, map[string]string{}, opt
	noting.Change = func(c Change) {
		named[c.Path] = named[c.Path] || c.Action != Keep
		named[c.From] = true
		if c.IsDir && c.From != "" {
			movesTo[c.From] = c.Path
		}
	}
	report := m.restore(m.views[i], noting)
	after, moved := m.tree(), tree{}
	for p, s := range before {
		moved[pathAfter(movesTo, p)] = s
	}
	for p, s := range moved {
		if !after[p].equals(s) && !named[p] {
			m.t.Fatalf("%s has changed from %v to %v, and the report does not say so", p, s, after[p])
		}
	}
	m.t.Logf("%+v from snapshot %d: %+v", opt, i, report)
	m.wantRestored(opt, report, old, moved, after)
	// A file whose present name goes to another file may lose its inode before its turn. It is then written after all.
	forecast.Copied, forecast.CopiedBytes, forecast.WrittenBytes = report.Copied, report.CopiedBytes, report.WrittenBytes
	if !reflect.DeepEqual(forecast, report) {
		m.t.Fatalf("the dry run said %+v", forecast)
	}
	if isAllInside := opt.Path == "/" && opt.Delete && opt.Revives; isAllInside && report.Copied > 0 {
		m.t.Fatalf("pooled files were copied; the pool has grown by %d blocks", m.pooledBlocks()-pooled)
	}
	if again := m.restore(m.views[i], opt); again.Restored+again.Removed > 0 && len(report.Failures) == 0 {
		m.t.Fatalf("a second restore has work left: %+v", again)
	}
	if m.r.IntN(3) == 0 {
		m.restore(undo, Options{Path: opt.Path, Delete: true, Revives: true})
		wantTree(m.t, m.tree().below(opt.Path), before.below(opt.Path))
	}
}

func (m *model) wantRestored(opt Options, report Report, old, before, after tree) {
	hasFailed := func(p string) bool {
		return slices.ContainsFunc(report.Failures, func(f Failure) bool { return f.Path == p })
	}
	inodes, oldInodes := map[fs.Ino]fs.Ino{}, map[fs.Ino]bool{}
	for p, s := range old.below(opt.Path) {
		oldInodes[s.ino] = true
		if _, wasPresent := before[p]; hasFailed(p) || wasPresent && opt.OnlyMissing {
			continue
		}
		if !after[p].equals(s) {
			m.t.Fatalf("%s is %v, want %v", p, after[p], s)
		}
		if ino, isLink := inodes[s.ino]; isLink && ino != after[p].ino {
			m.t.Fatalf("%s is a hard link no more", p)
		}
		inodes[s.ino] = after[p].ino
	}
	for p, s := range before {
		_, isReplaced := old[p]
		isNewer := !opt.Delete && !isReplaced && !oldInodes[s.ino]
		if (!isBelow(p, opt.Path) || isNewer || opt.OnlyMissing) && !after[p].equals(s) {
			m.t.Fatalf("%s is %v, but should have stayed %v", p, after[p], s)
		}
	}
	if opt.Delete {
		wantTree(m.t, after.below(opt.Path), old.below(opt.Path))
	}
}

func runModel(t *testing.T, firstSeed, seeds uint64) {
	for seed := firstSeed; seed < firstSeed+seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &model{world: roomyWorld(t), r: rand.New(rand.NewPCG(seed, 0))}
			for range 8 {
				m.round()
			}
		})
	}
}

func TestModel(t *testing.T) { runModel(t, 1, 6) }

func TestModelFurtherSeeds(t *testing.T) {
	tier.Long(t)
	runModel(t, tier.Seed(t), 100)
}
