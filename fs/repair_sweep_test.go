package fs

import (
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"dfs/fs/fsck"
	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/tests/support/tier"
	"dfs/wal"
)

// The fields of each structure, in order, with their sizes. A "?" marks those in which fsck misses some or all damage,
// because the new value is as lawful as the old one.
const (
	superFields = "magic:8 version:4 zeros:4 uuid:16 features:8 optional:8 seconds:8 nanoseconds:4 flags:4 rest:4028 checksum:4"
	inodeFields = "magic:4 version:2 flags?:2 ino:8 mode?:4 uid?:4 gid?:4 nlink:4 size?:8 blocks:8 rdev?:4 inlineLength:2 " +
		"xattrLength:2 seconds?:32 nanoseconds?:16 change?:8 parent:8 trimFrom?:8 seed?:8 buckets:8 entries:8 liveBytes:8 " +
		"nextOverflow?:8 overflows:8 pooled:8 mapPages:8 tree:8 blockLimit:8 fileLimit:8 walk:8 reserved:32"
	bucketFields  = "magic:4 version:2 count:2 ino:8 bucket:8 next:8 end:2 liveBytes:2 zeros?:4"
	entryFields   = "ino:8 sequence?:1 hash:7 length:2 nameLength:1 type:1 name:%d"
	holeFields    = "ino:8 position?:8 length:2"
	xattrFields   = "nameLength:1 place:1 slot:2 valueLength?:4 name?:%d"
	pointerFields = "kind:1 stored:1 slot:2 checksum:4 segment:8 mask:8 zeros:8"
	orphanFields  = "magic:4 version:2 zeros?:2 writer:8 reserved?:16 unlinked:8 truncating:8 session:8 free?:8"
	clientFields  = "magic:4 version:2 slots:2 who:16 generation:8 zeros:28 checksum:4 slot:48"
)

// sweptField is one field of one structure of the specimen.
type sweptField struct {
	kind      string // such as "inode.size?"
	addr      wal.Addr
	off, size int
	describes string // a prefix of the paths that it describes
}

// isLossy reports whether even one flipped bit can cost what the field describes.
func (f sweptField) isLossy() bool {
	switch f.kind {
	case "inode.size?": // any size below the mark is plausible
		return f.describes == "/truncating"
	case "inode.mode?": // nothing tells a block device from a character device
		return f.describes == "/device"
	}
	return f.kind == "entry.ino" || strings.HasPrefix(f.kind, "xattr.")
}

type sweptFields []sweptField

func (l *sweptFields) add(structure, fields string, a wal.Addr, off int, describes string) {
	for field := range strings.FieldsSeq(fields) {
		name, text, _ := strings.Cut(field, ":")
		size, _ := strconv.Atoi(text)
		*l = append(*l, sweptField{structure + "." + name, a, off, size, describes})
		off += size
	}
}

func uint16At(b []byte, off int) int { return int(binary.LittleEndian.Uint16(b[off:])) }

// addEntries adds the first entries of block[off:], the last one, and the holes.
func (l *sweptFields) addEntries(dir string, a wal.Addr, block []byte, off int) {
	for i := 0; off < len(block); i++ {
		name, next := block[off+20:][:block[off+18]], off+uint16At(block, off+16)
		if binary.LittleEndian.Uint64(block[off:]) == 0 {
			l.add("hole", holeFields, a, off, "nothing")
		} else if i < 3 || next == len(block) {
			l.add("entry", fmt.Sprintf(entryFields, len(name)), a, off, dir+"/"+string(name))
		}
		off = next
	}
}

func (s specimen) fields() (l sweptFields) {
	l.add("super", superFields, layout.SuperAddr(), 0, "nothing")
	l.add("orphans", orphanFields, layout.OrphanAddr(s.writer, 0), 0, "nothing")
	l.add("client", clientFields, s.inode("session"), 256, "nothing")
	for _, path := range slices.Sorted(maps.Keys(s.inos)) {
		if strings.HasPrefix(path, "/hashed/file") {
			continue
		}
		block, describes := s.disk.Block(s.inode(path)), path
		if in, _ := layout.DecodeInode(s.inos[path], block); in.IsDir() {
			describes = "nothing"
			l.addEntries(strings.TrimSuffix(path, "/"), s.inode(path), block[:256+len(in.Inline)], 256)
		}
		l.add("inode", inodeFields, s.inode(path), 0, describes)
		l.add("inode", "gap:64", s.inode(path), 256+uint16At(block, 52), describes)
		for off := blockSize - uint16At(block, 54); off < blockSize; {
			name := block[off+8:][:block[off]]
			l.add("xattr", fmt.Sprintf(xattrFields, len(name)), s.inode(path), off, path+"@")
			off += 8 + len(name) + uint16At(block, off+4)*int(1-block[off+1])
		}
	}
	for _, number := range []uint64{0, 1, layout.OverflowBase} {
		a := layout.DataAddr(s.inos["/hashed"], number)
		block := s.disk.Block(a)
		l.add("bucket", bucketFields, a, 0, "nothing")
		l.addEntries("/hashed", a, block[:uint16At(block, 32)], 40)
	}
	for piece := range 3 { // whole, partial and unused
		l.add("pointer", pointerFields, layout.DataAddr(s.inos["/pooled"], filemap.Base), piece*filemap.PointerBytes, "/pooled")
	}
	return l
}

// sweep damages one field at a time.
type sweep struct {
	seed           uint64
	structures     int // in so many of the structures that have the field; 0: in all
	flips, garbles int // in each: so many single bits, and so many times with random bytes
}

func (w sweep) run(t *testing.T) {
	s, random := newSpecimen(t, nil), rand.New(rand.NewPCG(w.seed, 0))
	fields, taken := s.fields(), map[string]int{}
	if w.structures > 0 {
		random.Shuffle(len(fields), reflect.Swapper(fields))
		fields = slices.DeleteFunc(fields, func(f sweptField) bool {
			taken[f.kind]++
			return taken[f.kind] > w.structures
		})
	}
	made, seen, missed := 0, 0, map[string]int{}
	try := func(f sweptField, how string, lossy bool, damage func(field []byte)) {
		t.Run(fmt.Sprintf("%s at %x.%x+%d %s", f.kind, f.addr.VDisk, f.addr.Block, f.off, how), func(t *testing.T) {
			s.with(t, func(s specimen) {
				made++
				s.edit(f.addr, func(block []byte) { damage(block[f.off:][:f.size]) })
				report := s.check()
				if report.Clean() {
					missed[f.kind]++
					return
				}
				seen++
				s.wantFieldRepaired(report, f, lossy)
			})
		})
	}
	for _, f := range fields {
		for _, bit := range random.Perm(8 * f.size)[:min(w.flips, 8*f.size)] {
			try(f, fmt.Sprint("bit ", bit), f.isLossy(), func(field []byte) { field[bit/8] ^= 1 << (bit % 8) })
		}
		for range w.garbles {
			off, mask := random.IntN(f.size)&^7, binary.LittleEndian.AppendUint64(nil, random.Uint64()|1)
			try(f, fmt.Sprintf("xor %x", mask), true, func(field []byte) { subtle.XORBytes(field[off:], field[off:], mask) })
		}
	}
	t.Logf("seed %d: %d damages in %d fields, of which fsck sees %d; it misses %v", w.seed, made, len(fields), seen, missed)
	for kind := range missed {
		if !strings.HasSuffix(kind, "?") {
			t.Errorf("fsck has missed damage in %s", kind)
		}
	}
}

func (s specimen) wantFieldRepaired(report *fsck.Report, f sweptField, lossy bool) {
	if !lossy {
		if got := s.wantRepaired(report); len(got) != len(s.sound) {
			s.t.Errorf("there are new paths: %.30q", slices.Sorted(maps.Keys(got)))
		}
		return
	}
	got := slices.Collect(maps.Values(s.wantRepaired(report, f.describes)))
	for path, contents := range s.sound {
		if strings.HasPrefix(f.kind, "entry.") && !slices.Contains(got, contents) {
			s.t.Errorf("%.40q is not even in lost+found", path)
		}
	}
}

func TestRepairSweep(t *testing.T) { sweep{seed: 1, structures: 4, flips: 1}.run(t) }

func TestRepairSweepInDepth(t *testing.T) {
	tier.Long(t)
	sweep{seed: 2, flips: 8, garbles: 2}.run(t)
}
