package fs

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"dfs/fs/fsck"
	"dfs/fs/layout"
	"dfs/internal/vocab/quota"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/fstest"
	"dfs/wal"
)

// specimen is a file system with one of each structure, and the ledger that a cluster would keep for it.
type specimen struct {
	*world
	quotas    *quota.Table
	inos      map[string]uint64 // by path; the orphans' names have no slash
	sound     listing
	writer    uint64 // of the orphan list
	recovered bool   // by dfs node recover
	erased    uint64 // the inode whose slots no disk lists
}

// ledgerSink applies the records' events to a table of quotas.
type ledgerSink struct {
	*fstest.Store
	quotas *quota.Table
}

func (s ledgerSink) Submit(record []byte, done func(uint64, error)) {
	if rec, err := wal.DecodeRecord(record); err == nil {
		s.quotas.Apply(0, rec.Sections.Get(wal.SectionQuota))
	}
	s.Store.Submit(record, done)
}

// on returns the specimen on another disk.
func (s specimen) on(t *testing.T, disk *fstest.Disk) specimen {
	s.world, s.quotas = newWorld(t, 0), &quota.Table{Ledger: s.quotas.Ledger.Clone()}
	s.disk = disk
	s.sink = func(store *fstest.Store) wal.Sink { return ledgerSink{store, s.quotas} }
	return s
}

// with runs a test on a copy, in virtual time.
func (s specimen) with(t *testing.T, test func(specimen)) {
	synctest.Test(t, func(t *testing.T) { test(s.on(t, s.disk.Clone())) })
}

// newSpecimen lets more add to the usual files, if it is not nil.
func newSpecimen(t *testing.T, more func(builder)) (s specimen) {
	cryptotest.SetGlobalRandom(t, 1) // for the directories' seeds
	synctest.Test(t, func(t *testing.T) {
		s = specimen{quotas: &quota.Table{}, inos: map[string]uint64{"/": layout.RootIno}}.on(t, fstest.NewDisk(1<<14))
		s.disk.EnablePool(1 << 20)
		b := builder{s, s.mount(Options{ReserveBatch: 64})}
		b.files()
		b.hashedDir()
		if more != nil {
			more(b)
		}
		time.Sleep(time.Minute) // for the move to the pool
		b.orphans()
		b.m.must(b.m.SyncAll(ctx))
		s.sound, s.writer = b.m.listing(), uint64(b.m.clerk.Session().Writer)
		b.m.must(b.m.SyncAll(ctx))
		s = s.on(t, s.disk.Clone())
		if report := s.check(); !report.Clean() {
			t.Fatal(report.Problems)
		}
	})
	return s
}

type builder struct {
	specimen
	m *mount
}

// add makes an inode. A regular file stays open.
func (b builder) add(path string, mode uint32, contents string) Ino {
	time.Sleep(time.Millisecond) // no two inodes are born at once
	cut := strings.LastIndex(path, "/")
	k := making{dir: b.inos[path[:max(1, cut)]], name: path[cut+1:], mode: mode | 0o755}
	switch mode {
	case syscall.S_IFLNK:
		k.mode, k.target = mode|0o777, contents
	case syscall.S_IFCHR:
		k.rdev = 0x103
	}
	_, err := b.m.make(ctx, k)
	b.m.must(err)
	ino := b.m.lookup(Ino(k.dir), k.name).Attr.Ino
	b.inos[path] = uint64(ino)
	if mode == syscall.S_IFREG {
		h, _, err := b.m.Open(ctx, root, ino, syscall.O_RDWR)
		b.m.must(err)
		b.m.write(h, contents, 0)
	}
	return ino
}

func (b builder) link(path string, dir Ino, name string) {
	_, err := b.m.Link(ctx, root, Ino(b.inos[path]), dir, name)
	b.m.must(err)
}

func (b builder) files() {
	dir := b.add("/dir", syscall.S_IFDIR, "")
	b.m.must(b.m.SetQuota(ctx, b.add("/quota", syscall.S_IFDIR, ""), quota.Amount{Blocks: 1000, Files: 100}))
	b.add("/quota/sub", syscall.S_IFDIR, "")
	b.add("/quota/sub/file", syscall.S_IFREG, "charged")
	b.add("/dir/inline", syscall.S_IFREG, "a few bytes")
	b.link("/dir/inline", dir, "again")
	b.add("/dir/empty", syscall.S_IFREG, "")
	b.add("/stored", syscall.S_IFREG, bigContent[:10_000])
	b.add("/pooled", syscall.S_IFREG, strings.Repeat(bigContent, 17)[9:])
	b.add("/link", syscall.S_IFLNK, "dir/inline")
	b.add("/long link", syscall.S_IFLNK, bigContent[:4000])
	b.add("/device", syscall.S_IFCHR, "")
	b.add("/socket", syscall.S_IFSOCK, "")
	ino := b.add("/attributes", syscall.S_IFREG, "beside attributes")
	for i, size := range []int{5, 5000, 2000, 20} {
		b.m.must(b.m.SetXattr(ctx, root, ino, fmt.Sprint("user.", i), []byte(bigContent[i:][:size]), 0))
	}
}

// hashedDir makes a directory whose first bucket has a hole and an overflow block.
func (b builder) hashedDir() {
	dir := b.add("/hashed", syscall.S_IFDIR, "")
	b.add("/hashed/sub", syscall.S_IFDIR, "")
	for i := range 6 {
		b.add(fmt.Sprint("/hashed/file", i), syscall.S_IFREG, fmt.Sprint("file ", i))
	}
	seed := b.m.cur.Load().nodes.peekInode(uint64(dir)).Dir.Seed
	hashes := layout.OpenDir(&layout.Inode{Dir: layout.DirHeader{Seed: seed, Buckets: 8}}, nil)
	var names []string
	for i := 0; len(names) < 18; i++ {
		name := fmt.Sprint(i, bigContent[:240])
		if bucket, _ := hashes.BlockOf(name); bucket == 0 {
			b.link("/hashed/file0", dir, name)
			names = append(names, name)
		}
	}
	b.m.must(b.m.Unlink(ctx, root, dir, names[1]))
}

func (b builder) orphans() {
	b.inos["unlinked"] = uint64(b.add("/gone", syscall.S_IFREG, bigContent[:5000]))
	b.m.must(b.m.Unlink(ctx, root, RootIno, "gone"))
	delete(b.inos, "/gone")
	ino, ss := b.add("/truncating", syscall.S_IFREG, bigContent), b.m.cur.Load()
	b.m.must(ss.nodes.withInode(ctx, exclusive(uint64(ino)), func(n *node, _ *layout.Inode) error {
		t := ss.newTx()
		defer t.done()
		in := t.edit(n)
		in.Flags, in.Size, in.TrimFrom = layout.FlagTruncating, 2*blockSize, 2
		t.addOrphan(n.ino, layout.OrphanTruncating)
		return t.commit(ctx)
	}))
	session, _, _, err := b.m.OpenSession(ctx, [16]byte{1}, 0)
	b.m.must(err)
	b.inos["session"] = uint64(session)
}

// listing has the type and contents of each path, and the value of each PATH@ATTRIBUTE.
type listing map[string]string

func (m *mount) listing() listing {
	l := listing{}
	l.add(m, "", RootIno)
	return l
}

func (l listing) add(m *mount, path string, ino Ino) {
	attr, contents := m.attr(ino), ""
	switch attr.Mode & typeMask {
	case syscall.S_IFDIR:
		for name := range m.names(ino) {
			l.add(m, path+"/"+name, m.lookup(ino, name).Attr.Ino)
		}
	case syscall.S_IFREG:
		h, _, err := m.Open(ctx, root, ino, syscall.O_RDONLY|syscall.O_NOATIME)
		m.must(err)
		contents = m.read(h, int(min(attr.Size, 1<<20)), 0)
		m.must(m.Release(ctx, h))
	case syscall.S_IFLNK:
		target, err := m.Readlink(ctx, root, ino)
		m.must(err)
		contents = target
	}
	l[path] = fmt.Sprintf("type %o, %d bytes, sum %x", attr.Mode&typeMask, len(contents), crc32.ChecksumIEEE([]byte(contents)))
	for _, name := range m.cur.Load().nodes.peekInode(uint64(ino)).XattrNames() {
		if value, err := m.GetXattr(ctx, root, ino, name); err == nil {
			l[path+"@"+name] = string(value)
		}
	}
}

// soundDisks are the pool's disks, which lack only the slots of the inode erased.
type soundDisks struct {
	*fstest.Pool
	erased uint64
}

func (d soundDisks) Summary(ctx context.Context, at pool.Location, id slot.SegmentID) ([]slot.Info, error) {
	list, err := d.Pool.Summary(ctx, at, id)
	return slices.DeleteFunc(list, func(s slot.Info) bool { return s.Ino == d.erased }), err
}

func (d soundDisks) Locate(_ context.Context, id slot.SegmentID) (*table.Segment, []pool.Location, error) {
	segment := d.Table().Segment(id)
	return segment, make([]pool.Location, len(segment.Copies)), nil
}

func (soundDisks) Probe(context.Context, []pool.Location, slot.Info) (slot.Mask, error) {
	return 0, nil
}

func (s specimen) check() *fsck.Report {
	_, _, used := s.disk.Counts()
	slots := s.disk.Pool().Table()
	slots.Recovered = s.recovered
	report, err := fsck.Check(ctx, s.disk.Checked(), fsck.Options{UsedBlocks: new(uint64(used)), Quotas: &s.quotas.Ledger,
		Pool: fsck.PoolOptions{Table: slots, Disks: soundDisks{s.disk.Pool(), s.erased}}})
	if err != nil {
		s.t.Fatal(err)
	}
	return report
}

func (s specimen) repairer() *mount {
	return s.mount(Options{ForRepair: true, ReserveBatch: 64, CacheBytes: 4 << 20})
}

// repair does what one dfs fsck --repair does after its first check, and fails if a problem remains.
func (s specimen) repair(m *mount, report *fsck.Report) error {
	for checks, changed := 0, true; !report.Clean(); checks++ {
		if !changed || checks == 10 {
			return fmt.Errorf("problems remain: %.400s", fmt.Sprint(report.Problems, report.Repairs))
		}
		changed = false
		for _, r := range report.Repairs {
			applied, err := m.Repair(ctx, r)
			if err != nil {
				return err
			}
			changed = changed || applied
		}
		m.must(m.SyncAll(ctx))
		report = s.check()
	}
	return nil
}

// wantRepaired repairs, and compares all but the paths that begin with one of mayLose. It returns the new listing.
func (s specimen) wantRepaired(report *fsck.Report, mayLose ...string) listing {
	m := s.repairer()
	m.must(s.repair(m, report))
	got := m.listing()
	for path, want := range s.sound {
		excused := false
		for _, prefix := range mayLose {
			excused = excused || strings.HasPrefix(path, prefix)
		}
		if got[path] != want && !excused {
			s.t.Fatalf("%.40q is %.60q, want %.60q", path, got[path], want)
		}
	}
	return got
}

// edit changes a block on all replicas.
func (s specimen) edit(a wal.Addr, change func(block []byte)) {
	block := s.disk.Block(a)
	change(block)
	damagedTree{world: s.world}.apply(wal.Record{Ranges: []wal.Range{{Addr: a, Data: block}}})
}

func (s specimen) inode(path string) wal.Addr { return layout.InodeAddr(s.inos[path]) }
