package fs

import (
	"bytes"
	"runtime"
	"strconv"
	"syscall"

	"dfs/internal/base/errors"
	"dfs/wal"
)

// What mixed does to the bytes and attributes of a file.

func (x *mixed) write(f *mixedFile) {
	h := x.handle(f)
	off, data := x.offset(), make([]byte, x.length())
	if x.r.Intn(8) > 0 {
		x.r.Read(data)
	}
	atEnd := x.r.Intn(5) == 0
	if atEnd {
		off = f.size
	}
	if off > 1<<60 || uint64(len(data)) > 1<<60-off {
		return
	}
	x.did(f, h.m, "write %d+%d %v", off, len(data), atEnd)
	_, err := h.m.Write(ctx, h.h, data, off, WriteOptions{KillPriv: x.r.Intn(2) == 0, Position: AtEndIf(atEnd)})
	x.ok(f, err)
	f.write(off, data)
}

func (x *mixed) truncate(f *mixedFile) {
	h, size := x.handle(f), x.offset()
	if x.r.Intn(3) == 0 {
		size = [...]uint64{0, f.size, f.size / 2}[x.r.Intn(3)]
	}
	x.did(f, h.m, "truncate %d", size)
	_, err := h.m.SetAttr(ctx, root, f.ino, h.h, SetAttr{Size: &size})
	x.ok(f, err)
	f.truncate(size)
}

func (x *mixed) allocate(f *mixedFile) {
	h := x.handle(f)
	off, size := x.offset(), x.length()
	mode := [...]uint32{0, fallocKeepSize, fallocPunchHole | fallocKeepSize, fallocPunchHole | fallocKeepSize, fallocZeroRange, fallocZeroRange | fallocKeepSize}[x.r.Intn(6)]
	if x.r.Intn(40) == 0 {
		size += 290 << 20
	}
	if mode&fallocPunchHole != 0 && x.r.Intn(4) == 0 {
		size = 1<<60 - off
	}
	if size > 1<<60-off {
		return
	}
	x.did(f, h.m, "allocate %d+%d %#x", off, size, mode)
	x.ok(f, h.m.Allocate(ctx, nil, h.h, off, size, mode))
	f.changed()
	if mode&(fallocPunchHole|fallocZeroRange) != 0 {
		f.zero(off, off+size)
	}
	if mode&fallocKeepSize == 0 {
		f.size = max(f.size, off+size)
	}
}

func (x *mixed) copy(f *mixedFile) {
	to := x.files[x.r.Intn(len(x.files))]
	h := x.handle(f)
	if len(to.names) == 0 {
		return
	}
	d, _, err := h.m.Open(ctx, root, to.ino, syscall.O_RDWR)
	x.ok(to, err)
	defer func() { x.ok(to, h.m.Release(ctx, d)) }()
	off, at, n := x.offset(), x.offset(), x.length()
	if f == to && off < at+n && at < off+n || f == to && off+n > f.size {
		return
	}
	data := f.read(off, n)
	x.did(f, h.m, "copy %d+%d", off, n)
	x.did(to, h.m, "copied from f%d %d+%d", f.ino, at, len(data))
	got, err := h.m.CopyRange(ctx, nil, h.h, off, d, at, n)
	x.ok(to, err)
	if got != uint64(len(data)) {
		x.fail(to, "copied %d bytes, want %d", got, len(data))
	}
	if got > 0 {
		to.write(at, data)
	}
}

func (x *mixed) setXattr(f *mixedFile) {
	h := x.handle(f)
	key := "user.k" + strconv.Itoa(x.r.Intn(8))
	if x.r.Intn(8) == 0 {
		key = "security.capability"
	}
	if _, ok := f.xattr[key]; ok && x.r.Intn(2) == 0 {
		x.did(f, h.m, "remove xattr %s", key)
		x.ok(f, h.m.RemoveXattr(ctx, root, f.ino, key))
		delete(f.xattr, key)
		return
	}
	value := make([]byte, [...]int{0, 20, 300, 1000, 1024, 1025, 3000, 4096, 9000, 65536}[x.r.Intn(10)])
	if x.r.Intn(4) > 0 {
		x.r.Read(value)
	}
	x.did(f, h.m, "set xattr %s %d", key, len(value))
	err := h.m.SetXattr(ctx, root, f.ino, key, value, 0)
	if errors.Is(err, errors.KindNoSpace) {
		return
	}
	x.ok(f, err)
	f.xattr[key] = value
}

func (x *mixed) read(f *mixedFile) {
	h, off, n := x.handle(f), x.offset(), x.length()
	x.did(f, h.m, "read %d+%d", off, n)
	times := 1 + x.r.Intn(4)
	for range times {
		x.readAt(f, h, off, n)
		off += n
	}
}

// scan fills a part of the file, frees some of it from another mount, and reads it there in a row.
func (x *mixed) scan(f *mixedFile) {
	if len(f.names) == 0 {
		return
	}
	i := x.r.Intn(len(x.mounts))
	from, h := x.open(f, x.mounts[i]), x.open(f, x.mounts[(i+1)%len(x.mounts)])
	data := make([]byte, 2<<20+x.r.Intn(1<<20))
	x.r.Read(data)
	x.did(f, from.m, "fill %d", len(data))
	_, err := from.m.Write(ctx, from.h, data, 0, WriteOptions{})
	x.ok(f, err)
	f.write(0, data)
	mode := fallocZeroRange | uint32(fallocKeepSize)
	// The store is behind. Not where the log may have to wait for it: freed blocks count towards what is pending, wal.SpanBlocksMax of them are all that is let in.
	if x.r.Intn(3) > 0 && h.m.attr(f.ino).Blocks*512/blockSize < wal.SpanBlocksMax/2 {
		mode = fallocPunchHole | fallocKeepSize
		x.awaitMovers()
		x.ok(f, h.m.SyncAll(ctx))
		h.m.store.Hold(true)
		defer h.m.store.Hold(false)
	}
	for range 1 + x.r.Intn(3) {
		off, n := uint64(x.r.Intn(2<<20)), uint64(1+x.r.Intn(1<<20))
		if x.r.Intn(2) == 0 { // whole blocks
			off, n = off&^(blockSize-1), (n+blockSize)&^(blockSize-1)
		}
		if x.r.Intn(4) == 0 {
			for _, size := range []uint64{off, 3 << 20} {
				x.did(f, h.m, "truncate %d", size)
				_, err := h.m.SetAttr(ctx, root, f.ino, h.h, SetAttr{Size: &size})
				x.ok(f, err)
				f.truncate(size)
			}
			continue
		}
		x.did(f, h.m, "allocate %d+%d %#x", off, n, mode)
		x.ok(f, h.m.Allocate(ctx, nil, h.h, off, n, mode))
		f.zero(off, off+n)
	}
	x.did(f, h.m, "scan")
	step := uint64(1+x.r.Intn(32)) << 12
	for off := uint64(0); off < 3<<20; off += step {
		x.readAt(f, h, off, step)
		for h.m.cur.Load().prefetch.Budget.ReadsAhead.Load() > 0 { // what comes next is read ahead before it is read
			runtime.Gosched()
		}
	}
}

func (x *mixed) readAt(f *mixedFile, h mixedHandle, off, n uint64) {
	x.t.Helper()
	got := make([]byte, n)
	k, err := h.m.Read(ctx, h.h, got, off, ReadOptions{})
	x.ok(f, err)
	want := f.read(off, n)
	if k != len(want) {
		x.fail(f, "read %d+%d of %d bytes: %d, want %d", off, n, f.size, k, len(want))
	}
	if !bytes.Equal(got[:k], want) {
		i := 0
		for got[i] == want[i] {
			i++
		}
		x.fail(f, "read %d+%d: byte %d is %#x, want %#x", off, n, off+uint64(i), got[i], want[i])
	}
}

func (x *mixed) seek(f *mixedFile) {
	h, off := x.handle(f), x.offset()
	x.seekAt(f, h, off)
}

// seekAt returns the next run of data from off on.
func (x *mixed) seekAt(f *mixedFile, h mixedHandle, off uint64) (from, to uint64, ok bool) {
	x.t.Helper()
	from, err := h.m.Seek(ctx, h.h, off, seekData)
	if errors.Errno(err) == syscall.ENXIO {
		if off < f.size && !f.zeros(off, f.size) {
			x.fail(f, "no data behind %d", off)
		}
		return 0, 0, false
	}
	x.ok(f, err)
	if from < off || from >= f.size || !f.zeros(off, from) {
		x.fail(f, "seek for data from %d on: %d", off, from)
	}
	to, err = h.m.Seek(ctx, h.h, from, seekHole)
	x.ok(f, err)
	if to <= from || to > f.size {
		x.fail(f, "seek for a hole from %d on: %d", from, to)
	}
	return from, to, true
}
