package chain

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/backup/archive"
	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/tests/support/smalldisk"
	"dfs/wal"
)

func lstat(t *testing.T, path string) (st unix.Stat_t) {
	t.Helper()
	must(t, unix.Lstat(path, &st))
	return st
}

func TestExtractKeepsAttributesLinksAndHoles(t *testing.T) {
	w, dir, out := newWorld(t, roomy), t.TempDir(), t.TempDir()
	m := w.mount()
	when, longTarget := time.Unix(1e9, 123456789), strings.Repeat("x/", 2000)
	m.mkdir("tree")
	m.mkdir("tree/closed")
	m.write("tree/closed/odd\n\xff", 0, []byte("inline"))
	m.write("tree/sparse", 1<<33, []byte("end"))
	m.allocate("tree/allocated", 0, 1<<20, 0)
	tree := m.ino("tree")
	_, err := m.Link(ctx, root, m.ino("tree/closed/odd\n\xff"), tree, "hard")
	must(t, err)
	_, err = m.Symlink(ctx, root, tree, "long", longTarget)
	must(t, err)
	_, err = m.Mknod(ctx, root, tree, "fifo", syscall.S_IFIFO|0o640, 0)
	must(t, err)
	must(t, m.SetXattr(ctx, root, m.ino("tree/hard"), "user.note", []byte("kept"), 0))
	modes := map[string]uint32{"tree": 0o1777, "tree/closed": 0o500, "tree/hard": 0o6751, "tree/fifo": 0o604, "tree/long": 0o777}
	for path, mode := range modes {
		m.set(path, fs.SetAttr{UID: new(uint32(os.Getuid())), GID: new(uint32(os.Getgid()))})
		if path != "tree/long" {
			m.set(path, fs.SetAttr{Mode: &mode})
		}
		m.set(path, fs.SetAttr{Mtime: &when})
	}
	w.backup(dir, Options{})
	_, err = Extract(ctx, chainAt(t, dir, ""), newDecoder(t), "tree/", out, flow.Reporter{})
	must(t, err)
	t.Cleanup(func() { must(t, os.Chmod(out+"/tree/closed", 0o700)) })

	for path, mode := range modes {
		if st := lstat(t, out+"/"+path); st.Mode&0o7777 != mode || !time.Unix(st.Mtim.Unix()).Equal(when) {
			t.Errorf("%s has mode %#o and mtime %v", path, st.Mode, st.Mtim)
		}
	}
	if lstat(t, out+"/tree/hard").Ino != lstat(t, out+"/tree/closed/odd\n\xff").Ino {
		t.Error("the hard link is a copy")
	}
	if st := lstat(t, out+"/tree/sparse"); st.Size != 1<<33+3 || st.Blocks > 256 {
		t.Errorf("the sparse file has %d bytes in %d sectors", st.Size, st.Blocks)
	}
	if st := lstat(t, out+"/tree/allocated"); st.Size != 1<<20 || st.Blocks < 2048 {
		t.Errorf("the allocated file has %d bytes in %d sectors", st.Size, st.Blocks)
	}
	if target, err := os.Readlink(out + "/tree/long"); err != nil || target != longTarget {
		t.Errorf("the link has %d bytes: %v", len(target), err)
	}
	value := make([]byte, 9)
	if n, err := unix.Getxattr(out+"/tree/hard", "user.note", value); err != nil || string(value[:n]) != "kept" {
		t.Errorf("the attribute is %q: %v", value, err)
	}
}

func TestExtractBadInput(t *testing.T) {
	w, m, dir := filledWorld(t)
	m.write("small", 0, []byte("small"))
	_, err := m.Symlink(ctx, root, fs.RootIno, "link", "/")
	must(t, err)
	r, out := w.backup(dir, Options{}), t.TempDir()
	extract := func(path, dest string) error {
		_, err := Extract(ctx, chainAt(t, dir, ""), newDecoder(t), path, dest, w.reporter())
		return err
	}
	wantError(t, extract("missing", out), errors.KindNotExist, "the backup has no /missing")
	wantError(t, extract("link/small", out), errors.KindNotDir, "not a directory")
	must(t, extract("../../small", out))
	wantError(t, extract("small", out), errors.KindExist, "is not overwritten")
	wantError(t, extract("big", out+"/small"), errors.KindExist, "is not overwritten")

	disk := smalldisk.New(t, "1m")
	wantError(t, extract("big", disk), errors.KindNoSpace, "no space left")
	changeFile(t, r.Path, flipMiddle)
	wantError(t, extract("/", out+"/all"), errors.KindCorrupt, "damaged in 1 of its paths")
	w.wantNotice(`"all/big"`)
	for path, want := range map[string]bool{disk + "/big": false, out + "/all/big": false, out + "/all/small": true} {
		if _, err := os.Stat(path); (err == nil) != want {
			t.Errorf("%s: %v", path, err)
		}
	}
}

// forge writes a full backup of some inode blocks, starting with the root's.
func forge(t testing.TB, dir string, table []byte) []*Entry {
	var out bytes.Buffer
	w, err := archive.NewWriter(&out, archive.Header{Snapshot: archive.Point{View: 1}})
	must(t, err)
	encoder, err := archive.NewEncoder(archive.Recipients{})
	must(t, err)
	span := wal.Span{VDisk: layout.TableVDiskBit, Block: layout.RootIno, Count: uint64(len(table) / wal.BlockSize)}
	frame, err := encoder.Encode([]archive.Extent{{Kind: archive.Data, Span: span, Data: table}}, nil)
	must(t, err)
	must(t, w.Append(frame))
	must(t, w.Finish())
	must(t, os.WriteFile(fileOf(dir, 1, completeSuffix), out.Bytes(), 0o600))
	return chainAt(t, dir, "")
}

// smallTable has a root with a link, a file and a directory, and in that directory a file and a name for the root.
// Every name has 7 bytes, so that a test can put another in its place.
func smallTable(t testing.TB, linkTarget string) []byte {
	inline := func(ino uint64, mode uint32, data string) *layout.Inode {
		return &layout.Inode{Ino: ino, Mode: mode, Nlink: 1, Flags: layout.FlagInline, Inline: []byte(data), Size: uint64(len(data))}
	}
	top, sub := &layout.Inode{Ino: 1, Mode: syscall.S_IFDIR | 0o755}, &layout.Inode{Ino: 4, Mode: syscall.S_IFDIR | 0o755}
	top.NewDir(1, 7)
	sub.NewDir(1, 7)
	must(t, layout.OpenDir(top, nil).Insert("linking", 2, syscall.S_IFLNK))
	must(t, layout.OpenDir(top, nil).Insert("thefile", 3, syscall.S_IFREG))
	must(t, layout.OpenDir(top, nil).Insert("subtree", 4, syscall.S_IFDIR))
	must(t, layout.OpenDir(sub, nil).Insert("planted", 3, syscall.S_IFREG))
	must(t, layout.OpenDir(sub, nil).Insert("looping", 1, syscall.S_IFDIR))
	return bytes.Join([][]byte{top.Encode(), inline(2, syscall.S_IFLNK|0o777, linkTarget).Encode(),
		inline(3, syscall.S_IFREG|0o644, "data").Encode(), sub.Encode()}, nil)
}

// extractConfined extracts a table, and fails if that creates anything but the destination.
func extractConfined(t *testing.T, table []byte) error {
	outer := t.TempDir()
	parent := filepath.Join(outer, "parent")
	must(t, os.Mkdir(parent, 0o700))
	_, err := Extract(ctx, forge(t, t.TempDir(), table), newDecoder(t), "/", filepath.Join(parent, "out"), flow.Reporter{})
	for dir, only := range map[string]string{outer: "parent", parent: "out"} {
		names, readErr := os.ReadDir(dir)
		must(t, readErr)
		if len(names) > 1 || len(names) == 1 && names[0].Name() != only {
			t.Fatalf("%s has %v", dir, names)
		}
	}
	return err
}

func TestExtractStaysInsideItsDestination(t *testing.T) {
	for _, c := range []struct{ name, becomes, linkTarget string }{
		{"thefile", "../evil", "x"},
		{"thefile", "../../e", "x"},
		{"subtree", ".././//", "x"},
		{"thefile", "a\x00b/../", "x"},
		{"thefile", "linking", "../evil"}, // a file written through a link of the same name
		{"subtree", "linking", ".."},
		{"looping", "looping", "x"},
	} {
		table := bytes.Replace(smallTable(t, c.linkTarget), []byte(c.name), []byte(c.becomes), 1)
		if err := extractConfined(t, table); !errors.Is(err, errors.KindCorrupt) && !errors.Is(err, errors.KindExist) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// The input is the start of each of four inode blocks.
func FuzzExtract(f *testing.F) {
	const blocks, head = 4, 384
	var seed []byte
	for block := range slices.Chunk(smallTable(f, "../evil"), wal.BlockSize) {
		seed = append(seed, block[:head]...)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		table := make([]byte, blocks*wal.BlockSize)
		for i := 0; i < blocks && i*head < len(b); i++ {
			block := table[i*wal.BlockSize:][:head]
			copy(block, b[i*head:])
			if kind := uint32(block[17]) << 8 & syscall.S_IFMT; kind == syscall.S_IFCHR || kind == syscall.S_IFBLK {
				return // makes no device on the test's machine
			}
			block[16], block[17] = block[16]|0xc0, block[17]&0xf0|1 // the test can remove the result
		}
		_ = extractConfined(t, table)
	})
}
