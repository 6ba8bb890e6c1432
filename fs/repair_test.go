package fs

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"dfs/blockstore"
	"dfs/fs/fsck"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// damagedTree is /dir with a large file, a subdirectory and a second name of /linked, and /file.
type damagedTree struct {
	*world
	dir, sub, big, linked, file uint64
}

var bigContent = strings.Repeat("0123456789abcdef", 1024)

func newDamagedTree(t *testing.T) damagedTree {
	d := damagedTree{world: newWorld(t, 1<<20)}
	m := d.mount(Options{})
	mkdir := func(parent uint64, name string) uint64 {
		e, err := m.Mkdir(ctx, root, Ino(parent), name, 0o755)
		m.must(err)
		return uint64(e.Attr.Ino)
	}
	create := func(parent uint64, name, content string) uint64 {
		ino, h := m.create(Ino(parent), name)
		m.write(h, content, 0)
		m.must(m.Release(ctx, h))
		return uint64(ino)
	}
	d.dir = mkdir(layout.RootIno, "dir")
	d.sub = mkdir(d.dir, "sub")
	create(d.sub, "inner", "inner")
	d.big, d.linked = create(d.dir, "big", bigContent), create(layout.RootIno, "linked", "linked")
	d.file = create(layout.RootIno, "file", "inline")
	m.must(m.SetXattr(ctx, root, Ino(d.big), "user.large", make([]byte, 9000), 0))
	_, err := m.Link(ctx, root, Ino(d.linked), Ino(d.dir), "again")
	m.must(err)
	m.close()
	m.clerk.End(nil)
	return d
}

func (d damagedTree) apply(record wal.Record) {
	store, done := d.disk.Open(), make(chan error)
	defer store.Close()
	store.Submit(record.AppendTo(nil), func(_ uint64, err error) { done <- err })
	if err := <-done; err != nil {
		d.t.Fatal(err)
	}
}

func (d damagedTree) trimInode(ino uint64) {
	a := layout.InodeAddr(ino)
	d.apply(wal.Record{Trims: []wal.Span{{VDisk: a.VDisk, Block: a.Block, Count: 1}}, AllocDelta: -1})
}

func (d damagedTree) overwriteInode(ino uint64, offset uint32, data string) {
	d.apply(wal.Record{Ranges: []wal.Range{{Addr: layout.InodeAddr(ino), Off: offset, Data: []byte(data)}}})
}

func (d damagedTree) proposed(m *mount) []fsck.Repair {
	m.must(m.SyncAll(ctx))
	report, err := fsck.Check(ctx, d.disk.Checked(), fsck.Options{})
	m.must(err)
	return report.Repairs
}

// repairAll repairs until the check is clean, and returns the names in lost+found.
func (d damagedTree) repairAll(m *mount) map[string]Ino {
	for range 4 {
		for _, r := range d.proposed(m) {
			_, err := m.Repair(ctx, r)
			m.must(err)
		}
	}
	m.must(m.SyncAll(ctx))
	d.fsck()
	if m.names(RootIno)[lostAndFound] == 0 {
		return nil
	}
	return m.names(m.lookup(RootIno, lostAndFound).Attr.Ino)
}

func wantLostAndFound(t *testing.T, found map[string]Ino, inos ...uint64) {
	t.Helper()
	for _, ino := range inos {
		if found[fmt.Sprint("#", ino)] != Ino(ino) {
			t.Errorf("inode %d is not in lost+found: %v", ino, found)
		}
	}
	if len(found) != len(inos) {
		t.Errorf("lost+found has %v, want %v", found, inos)
	}
}

func (m *mount) content(ino uint64) string {
	h, _, err := m.Open(ctx, root, Ino(ino), syscall.O_RDONLY)
	m.must(err)
	defer func() { m.must(m.Release(ctx, h)) }()
	return m.read(h, 1<<20, 0)
}

func TestRepairOfLostInodes(t *testing.T) {
	for name, lose := range map[string]func(damagedTree, uint64){
		"absent":  damagedTree.trimInode,
		"garbage": func(d damagedTree, ino uint64) { d.overwriteInode(ino, 0, strings.Repeat("junk", 4)) },
		"invalid": func(d damagedTree, ino uint64) { d.overwriteInode(ino, 16, strings.Repeat("junk", 60)) },
	} {
		t.Run(name+" file", func(t *testing.T) {
			d := newDamagedTree(t)
			lose(d, d.big)
			lose(d, d.file)
			user, m := d.mount(Options{}), d.mount(Options{})
			user.names(RootIno) // cached before the repair
			wantLostAndFound(t, d.repairAll(m), d.big)
			if _, stays := user.names(RootIno)["file"]; stays || user.content(d.big) != bigContent || m.content(d.big) != bigContent {
				t.Errorf("names %v, or the salvaged data differs", user.names(RootIno))
			}
		})
		t.Run(name+" directory", func(t *testing.T) {
			d := newDamagedTree(t)
			lose(d, d.dir)
			m := d.mount(Options{})
			wantLostAndFound(t, d.repairAll(m), d.sub, d.big)
			if m.attr(Ino(d.linked)).Nlink != 1 || len(m.names(Ino(d.sub))) != 1 {
				t.Errorf("linked: %+v; sub: %v", m.attr(Ino(d.linked)), m.names(Ino(d.sub)))
			}
		})
		t.Run(name+" root", func(t *testing.T) {
			d := newDamagedTree(t)
			lose(d, layout.RootIno)
			wantLostAndFound(t, d.repairAll(d.mount(Options{})), d.dir, d.file)
		})
	}
}

func TestRepairsStayRightWhileTheFileSystemChanges(t *testing.T) {
	d := newDamagedTree(t)
	d.overwriteInode(d.linked, 28, "\x05")
	d.overwriteInode(d.file, 28, "\x02")
	user, m := d.mount(Options{}), d.mount(Options{})
	repairs := d.proposed(m)
	_, err := user.Link(ctx, root, Ino(d.linked), RootIno, "third")
	user.must(err)
	user.must(user.Unlink(ctx, root, RootIno, "file"))
	for _, r := range repairs {
		_, err := m.Repair(ctx, r)
		m.must(err)
	}
	if len(repairs) != 2 || user.attr(Ino(d.linked)).Nlink != 3 {
		t.Errorf("%+v left %d links", repairs, user.attr(Ino(d.linked)).Nlink)
	}
	wantLostAndFound(t, d.repairAll(m), d.file)
}

func TestRepairLeavesSoundInodesAlone(t *testing.T) {
	d := newDamagedTree(t)
	m := d.mount(Options{})
	for _, r := range []fsck.Repair{
		{Action: fsck.RemoveName, Dir: layout.RootIno, Name: "file", Ino: d.file, Unreadable: true},
		{Action: fsck.RemoveName, Dir: layout.RootIno, Name: "file", Ino: 1 << 50},
		{Action: fsck.Salvage, Ino: d.big, Unreadable: true},
		{Action: fsck.Salvage, Ino: 1 << 50},
	} {
		if applied, err := m.Repair(ctx, r); applied || err != nil {
			t.Errorf("%+v: applied %v, %v", r, applied, err)
		}
	}
	d.overwriteInode(d.dir, 4, "\x09")
	d.overwriteInode(d.dir, 230, "new")
	if repairs := d.proposed(m); len(repairs) > 0 {
		t.Errorf("repairs for an inode of a newer format: %+v", repairs)
	}
}

func TestRepairRefusesAUsersLostAndFound(t *testing.T) {
	d := newDamagedTree(t)
	m := d.mount(Options{})
	_, err := m.Mkdir(ctx, &Caller{UID: 1000}, RootIno, lostAndFound, 0o755)
	m.must(err)
	if _, err := m.Repair(ctx, fsck.Repair{Action: fsck.Reattach, Ino: d.file}); !errors.Is(err, errors.KindExist) {
		t.Fatal(err)
	}
}

// rottenStore never answers a read of one block, like a cluster without a good copy of it.
type rottenStore struct {
	blockstore.Store
	rotten wal.Addr
}

func (s rottenStore) Read(ctx context.Context, spans []wal.Span, minIndex uint64) ([]blockstore.ReadResult, uint64, error) {
	if spans[0].VDisk == s.rotten.VDisk && spans[0].Block == s.rotten.Block {
		<-ctx.Done()
		return nil, 0, errors.Of(errors.KindTimeout)
	}
	return s.Store.Read(ctx, spans, minIndex)
}

func TestRepairOfAnUnreadableInode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDamagedTree(t)
		m := d.mount(Options{})
		m.decorate(rottenStore{m.store, layout.InodeAddr(d.big)}, plainClerk{m.clerk})
		for _, action := range []fsck.Action{fsck.RemoveName, fsck.Salvage} {
			if applied, err := m.Repair(ctx, fsck.Repair{Action: action, Dir: d.dir, Name: "big", Ino: d.big, Unreadable: true}); !applied || err != nil {
				t.Fatalf("action %d: applied %v, %v", action, applied, err)
			}
		}
		wantLostAndFound(t, d.repairAll(m), d.big)
	})
}
