package fs

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"dfs/fs/fsck"
	"dfs/fs/layout"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

func (s specimen) trim(a wal.Addr) {
	damagedTree{world: s.world}.apply(wal.Record{Trims: []wal.Span{{VDisk: a.VDisk, Block: a.Block, Count: 1}}, AllocDelta: -1})
}

// namesIn returns the paths that one block of /hashed has.
func (s specimen) namesIn(a wal.Addr) (paths []string) {
	for path := range s.sound {
		if name, ok := bytes.CutPrefix([]byte(path), []byte("/hashed/")); ok && bytes.Contains(s.disk.Block(a), name) {
			paths = append(paths, path)
		}
	}
	return paths
}

func TestRepairOfWholeBlocks(t *testing.T) {
	s := newSpecimen(t, nil)
	mayLose := map[wal.Addr][]string{
		layout.SuperAddr(): nil, layout.OrphanAddr(s.writer, 0): nil, s.inode("/hashed"): nil,
		s.inode("/dir"): {"/dir"}, s.inode("/quota"): {"/quota"}, s.inode("/pooled"): {"/pooled"},
		layout.DataAddr(s.inos["/pooled"], filemap.Base): {"/pooled"},
		layout.DataAddr(s.inos["/long link"], 0):         {"/long link"},
	}
	for _, block := range []uint64{0, 1, layout.OverflowBase} {
		a := layout.DataAddr(s.inos["/hashed"], block)
		mayLose[a] = s.namesIn(a)
	}
	for how, damage := range map[string]func(specimen, wal.Addr){
		"absent":  specimen.trim,
		"rotten":  func(s specimen, a wal.Addr) { s.disk.Rot(a) },
		"zeros":   func(s specimen, a wal.Addr) { s.edit(a, func(b []byte) { clear(b) }) },
		"garbage": func(s specimen, a wal.Addr) { s.edit(a, func(b []byte) { _, _ = rand.NewChaCha8([32]byte{}).Read(b) }) },
		"misdirected": func(s specimen, a wal.Addr) {
			s.edit(a, func(b []byte) { copy(b, s.disk.Block(s.inode("/stored"))) })
		},
	} {
		for a, paths := range mayLose {
			t.Run(fmt.Sprintf("%s %x", how, a), func(t *testing.T) {
				s.with(t, func(s specimen) {
					damage(s, a)
					report := s.check()
					if report.Clean() {
						s.t.Fatal("fsck has missed it")
					}
					s.wantRepaired(report, paths...)
					s.mount(Options{ReserveBatch: 64})
				})
			})
		}
	}
}

func TestMissingSuperblockIsNotFormattedOver(t *testing.T) {
	newSpecimen(t, nil).with(t, func(s specimen) {
		s.trim(layout.SuperAddr())
		m := s.repairer()
		m.opts.ForRepair = false
		if err := m.cur.Load().format(ctx); !errors.Is(err, errors.KindCorrupt) {
			s.t.Fatal(err)
		}
		s.wantRepaired(s.check())
	})
}

// Without the flag, the root claims to be a hash table of no buckets. Seed 2 of the sweep has this case.
func TestRepairOfTheRootsInlineFlag(t *testing.T) {
	newSpecimen(t, nil).with(t, func(s specimen) {
		s.edit(s.inode("/"), func(b []byte) { b[6] ^= byte(layout.FlagInline) })
		s.wantRepaired(s.check())
	})
}

// Mounts find their unsent files by the UUID.
func TestRepairKeepsTheUUID(t *testing.T) {
	newSpecimen(t, nil).with(t, func(s specimen) {
		before := s.disk.Block(layout.SuperAddr())
		s.edit(layout.SuperAddr(), func(b []byte) { b[20] ^= 4 })
		s.wantRepaired(s.check())
		if !bytes.Equal(before, s.disk.Block(layout.SuperAddr())) {
			s.t.Error("the superblock differs")
		}
	})
}

func TestRepairRefusesNewerFormats(t *testing.T) {
	s := newSpecimen(t, nil)
	set := func(off int, bits byte) func([]byte) { return func(b []byte) { b[off] |= bits } }
	sealed := func(off int, bits byte) func([]byte) {
		return func(b []byte) {
			b[off] |= bits
			binary.LittleEndian.PutUint32(b[blockSize-4:], crc.Checksum(b[:blockSize-4]))
		}
	}
	super, bucket := layout.SuperAddr(), func(n uint64) wal.Addr { return layout.DataAddr(s.inos["/hashed"], n) }
	for name, changes := range map[string]map[wal.Addr]func([]byte){
		"version":                 {super: sealed(8, 2)},
		"feature":                 {super: sealed(32, 1)},
		"feature, and damage":     {super: func(b []byte) { sealed(32, 1)(b); b[100] = 1 }},
		"restore":                 {super: sealed(39, 0x80)},
		"announced flag":          {super: sealed(40, 1), s.inode("/"): set(7, 1)},
		"version with new fields": {s.inode("/"): func(b []byte) { b[4], b[230] = 3, 1 }},
		"announced version":       {super: sealed(40, 1), bucket(1): set(4, 2)},
	} {
		s.with(t, func(s specimen) {
			m := s.repairer()
			for a, change := range changes {
				s.edit(a, change)
			}
			if report := s.check(); report.Clean() || len(report.Repairs) > 0 || len(report.Skipped) == 0 {
				s.t.Errorf("%s: %+v", name, report)
			}
			if applied, _ := m.Repair(ctx, fsck.Repair{Action: fsck.RewriteSuper}); applied {
				s.t.Errorf("%s: the superblock was rewritten", name)
			}
		})
	}
}

// withLostSeed returns a specimen in which all names of a large directory must move, which takes several records.
func withLostSeed(t *testing.T) specimen {
	s := newSpecimen(t, func(b builder) {
		for i := range 600 {
			b.link("/socket", Ino(b.inos["/hashed"]), fmt.Sprint(bigContent[:240], i))
		}
	})
	s = s.on(t, s.disk)
	s.edit(s.inode("/hashed"), func(b []byte) { copy(b[128:], "new seed") })
	s.edit(s.inode("/"), func(b []byte) { b[7] = 1 })
	s.edit(layout.SuperAddr(), func(b []byte) { b[0] = 0 })
	return s
}

func TestRepairIsKilledAfterEachRecord(t *testing.T) {
	s := withLostSeed(t)
	s.disk.Keep()
	s.wantRepaired(s.check())
	states := s.disk.Kept()
	if len(states) < 7 {
		t.Fatalf("only %d states", len(states))
	}
	for _, disk := range states {
		s.on(t, disk).with(t, func(s specimen) { s.wantRepaired(s.check()) })
	}
}

func TestRepairInAFullStore(t *testing.T) {
	withLostSeed(t).with(t, func(s specimen) {
		s.trim(layout.SuperAddr())
		filler := s.disk.Open()
		defer filler.Close()
		for filler.Reserve(ctx, 1) == nil {
		}
		err := s.repair(s.repairer(), s.check())
		filler.Fence()
		want(s.t, "the rebuild", err, syscall.ENOSPC)
		s.mount(Options{ReserveBatch: 64}).names(RootIno) // the small repairs were made
		s.wantRepaired(s.check())
	})
}

func TestRepairOfALoop(t *testing.T) {
	s := newSpecimen(t, func(b builder) {
		b.add("/a", syscall.S_IFDIR, "")
		b.add("/a/b", syscall.S_IFDIR, "")
		b.add("/a/b/file", syscall.S_IFREG, "in the loop")
	})
	s.with(t, func(s specimen) {
		change := func(path string, f func(*layout.Dir) error) {
			s.edit(s.inode(path), func(b []byte) {
				in, _ := layout.DecodeInode(s.inos[path], b)
				want(s.t, path, f(layout.OpenDir(in, nil)), 0)
				in.EncodeInto(b)
			})
		}
		change("/", func(d *layout.Dir) error { return d.Remove("a") })
		change("/a/b", func(d *layout.Dir) error { return d.Insert("a", s.inos["/a"], syscall.S_IFDIR) })
		got := s.wantRepaired(s.check(), "/a")
		if got[fmt.Sprintf("/lost+found/#%d/b/file", s.inos["/a"])] != s.sound["/a/b/file"] {
			s.t.Error("the file in the loop is lost")
		}
	})
}

// The command lists a file as zeroed before AcceptHoles, so a wrong count alone must not lead there.
func TestVanishedBlocksAreToldFromAWrongCount(t *testing.T) {
	s := newSpecimen(t, nil)
	for path, block := range map[string]uint64{"/stored": 1, "/pooled": filemap.Base} {
		s.with(t, func(s specimen) {
			repair := func(wantHoles bool, mayLose ...string) {
				report := s.check()
				if slices.Contains(report.Repairs, fsck.Repair{Action: fsck.AcceptHoles, Ino: s.inos[path]}) != wantHoles {
					s.t.Errorf("%s: %+v", path, report.Repairs)
				}
				s.wantRepaired(report, mayLose...)
			}
			s.edit(s.inode(path), func(b []byte) { b[40]++ })
			repair(false)
			s.trim(layout.DataAddr(s.inos[path], block))
			repair(true, path)
		})
	}
}

// After a log was cut, the blocks may show operations that the state lacks.
func TestRepairOfBlocksAheadOfTheState(t *testing.T) {
	newSpecimen(t, nil).with(t, func(s specimen) {
		owner := slot.Owner{Ino: s.inos["/pooled"], Piece: 1}
		s.edit(filemap.PageOf(owner).Addr, func(page []byte) {
			p, _ := filemap.Get(page, owner)
			p.Slot += 100
			filemap.Set(page, owner, p)
		})
		s.edit(s.inode("/stored"), func(b []byte) { binary.LittleEndian.PutUint64(b[32:], 2*blockSize) })
		s.disk.Rot(layout.DataAddr(s.inos["/stored"], 2))
		if slices.ContainsFunc(s.check().Repairs, func(r fsck.Repair) bool { return r.Action == fsck.ForgetSlot }) {
			s.t.Error("one member's table clears a pointer without a recovery")
		}
		s.recovered = true
		s.wantRepaired(s.check(), "/pooled", "/stored")
		m := s.repairer()
		if m.content(s.inos["/stored"]) != bigContent[:2*blockSize] || m.content(owner.Ino)[:99] != bigContent[9:][:99] {
			s.t.Error("sound blocks have changed")
		}
	})
}

// A correction starts from the inode as it is under the lock, and other mounts see the result.
func TestCorrectionKeepsLaterChanges(t *testing.T) {
	newSpecimen(t, nil).with(t, func(s specimen) {
		s.edit(s.inode("/hashed"), func(b []byte) { b[144]-- })
		s.edit(s.inode("/dir/empty"), func(b []byte) { b[1000] = 1 })
		report, user := s.check(), s.mount(Options{ReserveBatch: 64})
		user.create(Ino(s.inos["/hashed"]), "later")
		user.must(user.Unlink(ctx, root, Ino(s.inos["/dir"]), "empty"))
		if got := s.wantRepaired(report, "/dir/empty"); got["/hashed/later"] == "" || got["/dir/empty"] != "" {
			s.t.Error("a change was undone")
		}
		user.must(user.Unlink(ctx, root, Ino(s.inos["/hashed"]), "file1"))
		user.must(user.SyncAll(ctx))
		s.fsck()
	})
}

// The removal of a file with a wrong count of blocks leaves the store's count wrong.
func TestRepairOfTheUsedSpace(t *testing.T) {
	s := newSpecimen(t, nil)
	for _, blocks := range []byte{1, 7} {
		s.with(t, func(s specimen) {
			s.world = &world{t: s.t, disk: s.disk.Clone(), locks: s.locks} // which accepts wrong counts in records
			s.edit(s.inode("/stored"), func(b []byte) { b[40] = blocks })
			user := s.mount(Options{ReserveBatch: 64})
			user.must(user.Unlink(ctx, root, RootIno, "stored"))
			user.must(user.SyncAll(ctx))
			report := s.check()
			if len(report.Problems) != 1 {
				s.t.Fatal(report.Problems)
			}
			s.wantRepaired(report, "/stored")
		})
	}
}
