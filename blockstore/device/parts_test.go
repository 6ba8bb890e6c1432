package device

import (
	"container/list"
	"encoding/binary"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	bolt "go.etcd.io/bbolt"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/chunkmap"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/internal/base/hostfile/directio"
)

// The tests of this package drive a whole device. This file has all that they know of the inside of its parts.

// Facts of the stored formats.
const (
	mapValueSize       = 52
	layerValueSize     = 88
	doubleLayerVersion = 2
)

var (
	bucketChunks = []byte("chunks")
	zeroBlock    [blockSize]byte
)

func fileName(c window.Class, n int, kind string) string {
	return fmt.Sprintf("%s.%04d.%s", c, n, kind)
}
func doubleName(i int) string { return fmt.Sprintf("double.%d", i) }

func mapKey(id blockstore.ChunkID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, id.VDisk), id.Chunk)
}

// firstBlock returns where a window of the first data file begins, in blocks.
func firstBlock(w window.ID) int64 { return int64(w.Number() * w.Class().Blocks()) }

// field returns a settable field of what ptr points to, so that the parts need not export their state. The path has
// names and indices, separated by dots. A wrong path panics.
func field(ptr any, path string) reflect.Value {
	v := reflect.ValueOf(ptr)
	for step := range strings.SplitSeq(path, ".") {
		if i, err := strconv.Atoi(step); err == nil {
			v = v.Index(i)
		} else {
			v = reflect.Indirect(v).FieldByName(step)
		}
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}

func fieldOf[T any](ptr any, path string) *T { return field(ptr, path).Addr().Interface().(*T) }

func (d *Device) quarantined() []window.ID {
	return slices.Concat(*fieldOf[[]window.ID](d.chunks, "freed"), *fieldOf[[]window.ID](d.chunks, "freeing"))
}

func (d *Device) spares(c window.Class) uint64 {
	return field(d.windows, fmt.Sprintf("spare.%d.n", c)).Uint()
}

// usedWindows returns the allocated windows in order.
func (d *Device) usedWindows() (used []window.ID) {
	for _, c := range []window.Class{window.Small, window.Large} {
		words := *fieldOf[[]uint64](d.windows, fmt.Sprintf("used.%d.words", c))
		for n := range uint64(len(words)) * 64 {
			if words[n/64]&(1<<(n%64)) != 0 {
				used = append(used, window.MakeID(c, n))
			}
		}
	}
	return used
}

// hostFiles returns the open files of a class; kind is "data" or "sum".
func (d *Device) hostFiles(c window.Class, kind string) (files []window.File) {
	for i := range d.filePairs(c).Len() {
		files = append(files, *fieldOf[window.File](d.windows, fmt.Sprintf("files.pairs.%d.%d.%s.File", c, i, kind)))
	}
	return files
}

func (d *Device) filePairs(c window.Class) reflect.Value {
	return field(d.windows, fmt.Sprintf("files.pairs.%d", c))
}

// descriptors returns the buffered and the direct descriptor of a real file.
func descriptors(f window.File) (buffered, direct *os.File) {
	if wrapped := *fieldOf[*directio.File](f, "direct"); wrapped != nil {
		direct = wrapped.File
	}
	return *fieldOf[*os.File](f, "f"), direct
}

// cachedChunk is a chunk in the map's cache.
type cachedChunk struct {
	*window.Window
	entry *chunkmap.Entry
	pins  int
}

func (d *Device) cached() map[blockstore.ChunkID]cachedChunk {
	mu := fieldOf[sync.Mutex](d.chunks, "cache.mu") // a background write may still be unpinning its chunk
	mu.Lock()
	defer mu.Unlock()
	all := map[blockstore.ChunkID]cachedChunk{}
	for _, v := range field(d.chunks, "cache.m").Seq2() {
		c := v.Interface()
		w := fieldOf[window.Window](c, "Window")
		all[w.Chunk] = cachedChunk{w, fieldOf[chunkmap.Entry](c, "entry"), *fieldOf[int](c, "pins")}
	}
	return all
}

func (d *Device) emptyCache() {
	field(d.chunks, "cache.m").Clear()
	field(d.chunks, "cache.lru").SetZero()
	field(d.chunks, "cache.extra").SetZero()
}

func lateData(w *window.Window) map[int][]byte { return *fieldOf[map[int][]byte](w, "late.data") }

// isSafe reports whether a slot may be written in place without an image.
func (d *Device) isSafe(w *window.Window, slot int) bool {
	return *fieldOf[uint64](w, "saved.round") == fieldOf[atomic.Uint64](d.windows, "double.round").Load() &&
		fieldOf[geom.SlotSet](w, "saved.slots").Has(slot)
}

// tryLocks takes the locks of the device and its parts for good, and reports whether all were free.
func (d *Device) tryLocks() bool {
	return d.commitMu.TryLock() && fieldOf[sync.Mutex](d.chunks, "mapMu").TryLock() &&
		fieldOf[sync.Mutex](d.windows, "allocMu").TryLock() && fieldOf[sync.Mutex](d.windows, "double.mu").TryLock() &&
		fieldOf[sync.RWMutex](d.windows, "files.mu").TryLock()
}

func (d *Device) behindInline() *bool { return fieldOf[bool](d.windows, "behind.inline") }
func (d *Device) doubleKeep() *int64  { return fieldOf[int64](d.windows, "double.keep") }
func (d *Device) doubleEnd() int64    { return *fieldOf[int64](d.windows, "double.end") }
func (d *Device) doubleCur() int      { return *fieldOf[int](d.windows, "double.cur") }
func (d *Device) doubleFiles() *[2]window.File {
	return fieldOf[[2]window.File](d.windows, "double.files")
}
func (d *Device) doubleBytes() *atomic.Int64 { return fieldOf[atomic.Int64](d.windows, "double.bytes") }
func (d *Device) lateBlocks() int            { return *fieldOf[int](d.windows, "late.blocks") }
func (d *Device) lateMax() int               { return *fieldOf[int](d.windows, "late.max") }
func (d *Device) lateFree() [][]byte         { return *fieldOf[[][]byte](d.windows, "late.free") }
func (d *Device) lateChunks() *list.List     { return fieldOf[list.List](d.windows, "late.chunks") }
func (d *Device) filesVol() window.Volume    { return *fieldOf[window.Volume](d.windows, "files.vol") }
func (d *Device) cacheMax() *int             { return fieldOf[int](d.chunks, "cache.max") }
func (d *Device) cache() window.Cache        { return *fieldOf[window.Cache](d.windows, "cache") }
func (d *Device) quarantine() *atomic.Int64  { return fieldOf[atomic.Int64](d.chunks, "quarantine") }
func (d *Device) frozen() *chunkmap.Delta    { return *fieldOf[*chunkmap.Delta](d.chunks, "frozen") }
func (d *Device) bolt() *bolt.DB             { return *fieldOf[*bolt.DB](d.chunks.Table, "db") }
