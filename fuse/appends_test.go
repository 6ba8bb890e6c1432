package fuse

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// TestAppendOrder starts the parts in reverse order, while the worker that has read the first one is held up.
func TestAppendOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		readersDone := make(chan struct{})
		o := appendOrder{awaitReaders: func(uint64) { <-readersDone }, pending: map[uint64]appendPart{}}
		o.arrived(&gofuse.InHeader{Unique: 2, NodeId: 8}) // of another file, and never served
		var order []uint64
		var workers sync.WaitGroup
		for _, number := range []uint64{10, 6, 8, 4} {
			h := &gofuse.InHeader{Unique: number, NodeId: 7}
			o.arrived(h)
			workers.Go(func() {
				o.awaitTurn(h)
				order = append(order, number)
				o.served(number)
			})
			synctest.Wait()
		}
		close(readersDone)
		workers.Wait()
		if !slices.Equal(order, []uint64{4, 6, 8, 10}) || len(o.pending) != 1 {
			t.Errorf("served in the order %v; %d parts are pending", order, len(o.pending))
		}
	})
}

func TestRunOfAppendsWakesReadersOnce(t *testing.T) {
	wakes := 0
	o := appendOrder{awaitReaders: func(uint64) { wakes++ }, pending: map[uint64]appendPart{}}
	for _, step := range []struct {
		number, ino uint64
		wakes       int
	}{{2, 7, 1}, {4, 7, 1}, {6, 7, 1}, {10, 7, 2}, {12, 8, 3}} {
		h := &gofuse.InHeader{Unique: step.number, NodeId: step.ino}
		o.arrived(h)
		o.awaitTurn(h)
		o.served(step.number)
		if wakes != step.wakes {
			t.Errorf("%+v: %d wakes", step, wakes)
		}
	}
}

func TestOnlyDirectAppendsAreOrdered(t *testing.T) {
	for _, c := range []struct {
		opcode, flags, writeFlags uint32
		want                      bool
	}{
		{opcodeWrite, unix.O_APPEND | unix.O_DIRECT, 0, true},
		{opcodeWrite, unix.O_APPEND, 0, false},
		{opcodeWrite, unix.O_DIRECT, 0, false},
		{opcodeWrite, unix.O_APPEND | unix.O_DIRECT, gofuse.WRITE_CACHE, false},
		{opcodeRead, unix.O_APPEND | unix.O_DIRECT, 0, false},
	} {
		in := gofuse.WriteIn{Opcode: c.opcode, Flags: c.flags, WriteFlags: c.writeFlags}
		if got := mayBeAppendPart(bytesOf(&in)); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
