package storage_test

import (
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/node/storage"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
)

// memoryLog is a table without a replica.
type memoryLog struct {
	mu    sync.Mutex
	table table.Table
	index uint64
}

func (l *memoryLog) Table() (*table.Table, uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.table.Clone(), l.index
}

func (l *memoryLog) Change(changes ...table.Change) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.index++
	return l.table.Apply(table.Entry{Index: l.index, Writer: 1}, changes...)
}

func (l *memoryLog) Record(events table.Events) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	draft, err := l.table.Prepare(1, events)
	if l.index++; err == nil {
		draft.Commit(l.index)
	}
	return err
}

// mask has the blocks of the tests' slots.
const mask = 0b101

type rig struct {
	*pooltest.Cluster
	*testing.T
}

type node struct {
	*storage.Service
	options storage.Options
	mounts  simdisk.Mounts
	disk    *simdisk.Disk
	id      slot.DiskID
}

func run(t *testing.T, test func(rig)) {
	synctest.Test(t, func(t *testing.T) { test(rig{pooltest.NewCluster(&memoryLog{}), t}) })
}

func settle() {
	time.Sleep(10 * time.Second)
	synctest.Wait()
}

func (r rig) ok(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

func (r rig) fails(err error, kind errors.Kind, text string) {
	if r.Helper(); !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		r.Fatalf("got %v, want %v with %q", err, errors.Of(kind), text)
	}
}

func (r rig) nodeOn(name string, m disk.Machine, disks ...string) *node {
	n := &node{options: storage.Options{Node: name, Data: r.TempDir(), Disks: disks, Machine: m, Cluster: r.Cluster}}
	r.start(n)
	r.Cleanup(func() { n.Close() })
	if len(disks) > 0 {
		n.id = slot.DiskID(n.Reports()[0].Id)
	}
	return n
}

func newDisk() *simdisk.Disk { return simdisk.New(simdisk.NewPower(nil)) }

// node starts a node with a simulated disk at /d.
func (r rig) node(name string) *node {
	mounts := simdisk.Mounts{"/d": newDisk()}
	n := r.nodeOn(name, mounts, "/d")
	n.mounts, n.disk = mounts, mounts["/d"]
	return n
}

func (r rig) start(n *node) {
	s, err := storage.Open(n.options)
	r.ok(err)
	n.Service = s
	r.Serve(n.options.Node, s)
	s.Start()
	settle()
}

// grant creates a segment, and grants all its slots.
func (r rig) grant(slots int, a, b *node) slot.SegmentID {
	t, _ := r.Table()
	id := t.NextSegment()
	r.ok(r.Change(table.CreateSegment{Slots: slots, Disks: []slot.DiskID{a.id, b.id}},
		table.GrantSlots{Number: uint64(id), Segment: id, Count: slots}))
	return id
}

func ref(segment slot.SegmentID, n int) slot.Ref { return slot.Ref{Segment: segment, Slot: n} }

func block(ref slot.Ref) []byte { return pooltest.Slot(ref, mask, 1).Row(0) }

func (r rig) put(n *node, ref slot.Ref) error {
	return r.Put(r.Context(), n.id, pooltest.Slot(ref, mask, 1))
}

func (r rig) adopt(ref slot.Ref, a, b *node) {
	var events table.Events
	events.Adopt(ref, 2)
	r.ok(r.put(a, ref))
	r.ok(r.put(b, ref))
	r.ok(r.Record(events))
}

// fill creates a segment with three live slots.
func (r rig) fill(a, b *node) slot.SegmentID {
	segment := r.grant(3, a, b)
	for n := range 3 {
		r.adopt(ref(segment, n), a, b)
	}
	settle()
	return segment
}

func (r rig) free(ref slot.Ref) {
	var events table.Events
	events.Drop(ref, 2)
	r.ok(r.Record(events))
	r.ok(r.Change(table.FreeSlots{Segment: ref.Segment, Slots: slot.SetOf(ref.Slot), Blocks: 2}))
}

func (r rig) read(n *node, ref slot.Ref) error {
	s, err := r.Read(r.Context(), n.id, ref, false)
	if err == nil && !reflect.DeepEqual(s.Data(), pooltest.Slot(ref, mask, 1).Data()) {
		r.Fatalf("slot %v has wrong bytes", ref)
	}
	return err
}

func (r rig) copyOn(n *node, segment slot.SegmentID) table.Copy {
	t, _ := r.Table()
	s := t.Segment(segment)
	return s.Copies[s.CopyOn(n.id)]
}

// lacks checks that the table and the disk agree that a copy lacks just these slots.
func (r rig) lacks(n *node, segment slot.SegmentID, slots ...int) {
	r.Helper()
	settle()
	if c := r.copyOn(n, segment); c.Pending || c.Missing != slot.SetOf(slots...) {
		r.Fatalf("the copy is pending: %v, and lacks %08b; want %v", c.Pending, []byte(c.Missing), slots)
	}
	t, _ := r.Table()
	for held := range t.Segment(segment).Held().Minus(slot.SetOf(slots...)).All() {
		r.ok(r.read(n, ref(segment, held)))
	}
}

// reports checks what the leader hears of a node's first disk.
func (r rig) reports(n *node, health poolpb.Health, text string) *poolpb.DiskReport {
	r.Helper()
	settle()
	got := r.LastReport(n.options.Node).Disks[0]
	if got.Health != health || !strings.Contains(got.Problem, text) {
		r.Fatalf("the report is %v, want %v with %q", got, health, text)
	}
	return got
}

func (r rig) add(n *node, path string) error {
	_, err := n.Add(r.Context(), &poolpb.AddDiskRequest{Path: path})
	return err
}

func (r rig) clone(d *simdisk.Disk) *simdisk.Disk {
	c, err := d.Clone(nil)
	r.ok(err)
	return c
}
