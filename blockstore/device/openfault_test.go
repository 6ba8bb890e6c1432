package device

import (
	"bytes"
	"encoding/binary"
	stderrors "errors"
	"hash/fnv"
	"os"
	"path/filepath"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/chunkmap"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// TestOpenFails fails each operation of an opening in turn, with windows in use, given up and in quarantine, and a torn block: it says so,
// leaves no file open, and the next opening finds all.
func TestOpenFails(t *testing.T) {
	sites := map[string]bool{}
	for n := 1; ; n++ {
		vol, dir := newFakeVolume(1), t.TempDir()
		d := mustOpen(t, dir, vol)
		mustApply(t, d, whole(5, 16, 4, 9), whole(6, 0, 1, 1), whole(7, 300, 1, 1))
		mustCheckpoint(t, d, "")
		mustApply(t, d, &wal.Record{Trims: []wal.Span{{VDisk: 6, Block: 0, Count: 1}}}, whole(8, 0, 16, 3), whole(9, 300, 3, 4), part(5, 16, 0, "x"))
		if err := d.windows.WriteAll(); err != nil {
			t.Fatal(err)
		}
		d.Close()
		vol.files[fileName(window.Large, 0, "data")].pages[0][7] ^= 1
		vol.reads, vol.err, vol.ops, vol.fail = true, errOdd, 0, n
		d, err := Open(dir, testOptions(vol))
		if vol.site == "" {
			if err != nil {
				t.Fatal(err)
			}
			d.Close()
			break
		}
		sites[vol.site] = true
		if !stderrors.Is(err, errOdd) || vol.opened != 0 {
			t.Errorf("with operation %d (%s) failed: %v, and %d files are open", n, vol.site, err, vol.opened)
		}
		vol.fail = 0
		d = mustOpen(t, dir, vol)
		if index, _ := d.Meta(); index != 3 {
			t.Errorf("after a failure of operation %d (%s): checkpoint at %d", n, vol.site, index)
		}
		data, present := make([]byte, 4*blockSize), make([]byte, 1)
		if bad, err := d.Read(wal.Span{VDisk: 5, Block: 16, Count: 4}, data, present); err != nil || len(bad) > 0 || present[0] != 15 {
			t.Errorf("after a failure of operation %d (%s): %v %v %x", n, vol.site, bad, err, present)
		}
		d.Close()
	}
	if len(sites) == 0 {
		t.Error("an opening makes no I/O")
	}
	t.Logf("%d sites: %v", len(sites), sites)
}

// TestConversionFails: a conversion from the first version that fails, before the map's commit or after it, is made again. Blocks that have lost
// their checksums are not taken for absent ones then.
func TestConversionFails(t *testing.T) {
	vol := newFakeVolume(1)
	dir, now := firstDevice(t, vol)
	clear(vol.files[fileName(window.Large, 0, "sum")].pages[0][:512])
	for n := 1; vol.site != "read large.0000.data"; n++ {
		vol.reads, vol.err, vol.ops, vol.fail = true, errOdd, 0, n
		if _, err := Open(dir, testOptions(vol)); !stderrors.Is(err, errOdd) {
			t.Fatalf("with operation %d (%s) failed: %v", n, vol.site, err)
		}
	}
	path := filepath.Join(dir, headerName)
	vol.err, vol.ops, vol.during = nil, 0, func() { os.Remove(path) }
	if _, err := Open(dir, testOptions(vol)); !stderrors.Is(err, os.ErrNotExist) {
		t.Fatal("with a header that cannot be written:", err)
	}
	if err := os.WriteFile(path, firstHeader(now), 0o600); err != nil {
		t.Fatal(err)
	}
	vol.fail = 0
	if _, bad := mustRead(t, mustOpen(t, dir, vol), 5, 256, 256); len(bad) != 20 {
		t.Errorf("%d blocks are bad, 20 have lost their checksums", len(bad))
	}
}

// TestOpenDamagedMap: damage within a map file of the right length is told, with what to do, and the directory is given back.
func TestOpenDamagedMap(t *testing.T) {
	key := mapKey(geom.ChunkOf(5, 16))
	for words, damage := range map[string]func(b []byte) []byte{
		"lacks its buckets": func(b []byte) []byte { return bytes.ReplaceAll(b, bucketChunks, []byte("chunkz")) },
		"device state":      func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("the meta"), []byte("the mesa")) },
		"chunk map entry":   func(b []byte) []byte { return bytes.ReplaceAll(b, key, mapKey(geom.ChunkOf(4, 16))) },
		"cannot be read": func(b []byte) []byte {
			size := os.Getpagesize()
			clear(b[bytes.Index(b, key)/size*size:][:size])
			return b
		},
		"version mismatch": func(b []byte) []byte {
			for page := range 2 { // see package boltfile
				meta, h := b[page*os.Getpagesize()+16:], fnv.New64a()
				meta[4]++
				h.Write(meta[:56])
				binary.NativeEndian.PutUint64(meta[56:], h.Sum64())
			}
			return b
		},
	} {
		vol := newFakeVolume(1)
		d := mustOpen(t, t.TempDir(), vol)
		mustApply(t, d, whole(5, 16, 1, 9))
		mustCheckpoint(t, d, "the meta")
		d.Close()
		path := filepath.Join(d.status.Dir, chunkmap.FileName)
		good, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, damage(bytes.Clone(good)), 0o600); err != nil {
			t.Fatal(err)
		}
		wantKind(t, second(Open(d.status.Dir, testOptions(vol))), errors.KindCorrupt, words, "rebuild this node")
		if err := os.WriteFile(path, good, 0o600); err != nil {
			t.Fatal(err)
		}
		if data, bad := mustRead(t, mustOpen(t, d.status.Dir, vol), 5, 16, 1); len(bad) > 0 || data[0] != 9 {
			t.Errorf("%s: with the map put back the block holds %d; bad: %v", words, data[0], bad)
		}
	}
}

// TestMapRefusesEntry: a checkpoint of which the map refuses one entry leaves nothing in it.
func TestMapRefusesEntry(t *testing.T) {
	d := mustOpen(t, t.TempDir(), newFakeVolume(1))
	mustApply(t, d, whole(5, 0, 1, 9), whole(6, 0, 1, 9))
	err := d.bolt().Update(func(tx *bolt.Tx) error {
		return second(tx.Bucket(bucketChunks).CreateBucket(mapKey(geom.ChunkOf(6, 0))))
	})
	if err != nil {
		t.Fatal(err)
	}
	wantKind(t, everyCall["Checkpoint"](d), errors.KindIO, "must stop")
	if _, found, err := d.chunks.Table.Get(geom.ChunkOf(5, 0)); found || err != nil {
		t.Error("the entry before it:", found, err)
	}
}

// TestMapFails: a chunk map that can be read no more is an error of every call that needs it.
func TestMapFails(t *testing.T) {
	needed := 0
	for name, call := range everyCall {
		dir, vol := t.TempDir(), newFakeVolume(1)
		d := mustOpen(t, dir, vol)
		mustApply(t, d, whole(5, 16, 4, 9))
		mustCheckpoint(t, d, "")
		d.Close()
		d = mustOpen(t, dir, vol) // nothing is in memory
		if err := d.chunks.Table.Close(); err != nil {
			t.Fatal(err)
		}
		err := call(d)
		if name == "Apply" || name == "Presence" || name == "Read" || name == "Chunks" || name == "ResetTo" || name == "PutChunk" || name == "Checkpoint" {
			needed++
			if err == nil {
				t.Errorf("%s succeeds without a chunk map", name)
			}
		}
	}
	if needed != 7 {
		t.Errorf("%d calls", needed)
	}
}

// TestFilesOfTheHost: what stands where the device's own files should be is told, and nothing is made.
func TestFilesOfTheHost(t *testing.T) {
	mk := func(change func(dir string)) error {
		dir := t.TempDir()
		d := mustOpen(t, dir, newFakeVolume(1))
		d.Close()
		change(dir)
		d, err := Open(dir, testOptions(newFakeVolume(1)))
		if err == nil {
			d.Close()
		}
		return err
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	instead := func(name string) func(dir string) {
		return func(dir string) {
			must(os.RemoveAll(filepath.Join(dir, name)))
			must(os.Mkdir(filepath.Join(dir, name), 0o700))
		}
	}
	for what, err := range map[string]error{
		"the header is a directory": mk(instead(headerName)),
		"the map is a directory":    mk(instead(chunkmap.FileName)),
		"the header is gone":        mk(func(dir string) { must(os.Remove(filepath.Join(dir, headerName))) }),
		"the map is gone":           mk(func(dir string) { must(os.Remove(filepath.Join(dir, chunkmap.FileName))) }),
		"the map is empty":          mk(func(dir string) { must(os.WriteFile(filepath.Join(dir, chunkmap.FileName), nil, 0o600)) }),
		"the map is another's": mk(func(dir string) {
			other := t.TempDir()
			d := mustOpen(t, other, newFakeVolume(2))
			d.Close()
			must(os.Rename(filepath.Join(other, chunkmap.FileName), filepath.Join(dir, chunkmap.FileName)))
		}),
		"the map is cut":                   mk(func(dir string) { must(os.Truncate(filepath.Join(dir, chunkmap.FileName), 5000)) }),
		"a directory in the new map's way": mkNew(t, func(dir string) { must(os.MkdirAll(filepath.Join(dir, mapNewName, "x"), 0o700)) }),
		"a file in the directory's way":    second(Open(filepath.Join(someFile(t), "d"), testOptions(newFakeVolume(1)))),
	} {
		if err == nil {
			t.Errorf("%s: it opens", what)
		} else if what == "the map is another's" && !errors.Is(err, errors.KindForeign) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// mkNew makes a device where something is already.
func mkNew(t *testing.T, before func(dir string)) error {
	dir := t.TempDir()
	before(dir)
	d, err := Open(dir, testOptions(newFakeVolume(1)))
	if err == nil {
		d.Close()
	}
	return err
}

func someFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestCopyFails fails each operation of a copy that replaces, adds and removes chunks and then becomes the content, in turn. Checksums, or a part of the
// double-write area, that cannot be read end none.
func TestCopyFails(t *testing.T) {
	chunk := func(vdisk uint64, blocks int) blockstore.ChunkData {
		c := blockstore.ChunkData{ChunkInfo: blockstore.ChunkInfo{ChunkID: geom.ChunkOf(vdisk, 0), LastIndex: 9}, Present: make([]byte, 2)}
		for i := range blocks {
			c.Present[0] |= 1 << i
			c.Data = append(c.Data, make([]byte, blockSize)...)
		}
		return c
	}
	for n := 1; ; n++ {
		vol, dir := newFakeVolume(1), t.TempDir()
		d := mustOpen(t, dir, vol)
		mustApply(t, d, whole(5, 0, 4, 9), whole(6, 0, 1, 1))
		mustCheckpoint(t, d, "")
		d.Close()
		d = mustOpen(t, dir, vol)
		d.chunks.Table = &faultMap{d.chunks.Table, vol}
		vol.reads, vol.err, vol.ops, vol.fail = true, errFault, 0, n
		var err error
		for _, c := range []blockstore.ChunkData{chunk(5, 2), chunk(7, 3), chunk(6, 0)} {
			if err == nil {
				err = d.PutChunk(c)
			}
		}
		if err == nil {
			err = d.ResetTo(9, []byte("m"))
		}
		if vol.site == "" {
			if err != nil {
				t.Fatal(err)
			}
			break
		}
		if mended := vol.site == "read small.0000.sum" || strings.HasPrefix(vol.site, "read double."); mended != (err == nil) || !mended && !stderrors.Is(err, errFault) { // it is written anew
			t.Errorf("with operation %d (%s) failed: %v", n, vol.site, err)
		}
		d.Close()
		vol.fail = 0
		d = mustOpen(t, dir, vol)
		if index, _ := d.Meta(); index == 9 { // it was finished: what failed is the emptying of what it gave up
			for vdisk, want := range map[uint64]byte{5: 3, 6: 0, 7: 7} {
				present := make([]byte, 1)
				if bad, err := d.Read(wal.Span{VDisk: vdisk, Count: 4}, make([]byte, 4*blockSize), present); err != nil || len(bad) > 0 || present[0] != want {
					t.Errorf("a copy that failed at operation %d (%s) is taken for a finished one: vdisk %d: %v %v %x", n, vol.site, vdisk, bad, err, present)
				}
			}
		} else if !d.Incomplete() && index != 2 {
			t.Errorf("after operation %d (%s) of a copy failed: checkpoint at %d", n, vol.site, index)
		}
		d.Close()
	}
}
