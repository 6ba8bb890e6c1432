package poolleader

import (
	"fmt"
	"testing"
	"time"

	"dfs/internal/wire/poolpb"
	"dfs/pool/placement"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// BenchmarkGrant places a grant among 131,072 segments on 1,000 disks.
func BenchmarkGrant(b *testing.B) {
	const disks, segments = 1000, 1 << 17
	var tab table.Table
	r, changes := newReportSet(), []table.Change{table.SetSettings{Copies: 3}}
	for id := range slot.DiskID(disks) {
		node := fmt.Sprint(int(id) % 100)
		changes = append(changes, table.SetNode{ID: node}, table.SetDisk{ID: id, Node: node})
		r.disks[id] = diskReport{DiskReport: &poolpb.DiskReport{FreeBytes: 1 << 40}, at: time.Now().Add(time.Hour)}
	}
	for i := range slot.DiskID(segments) {
		on := []slot.DiskID{i % disks, (i + 1) % disks, (i + 2) % disks}
		changes = append(changes, table.CreateSegment{Slots: slot.PerSegment, Disks: on})
		if int(i) < segments-placement.OpenMax(disks) {
			changes = append(changes, table.CloseSegment(i+1))
		}
	}
	if err := tab.Apply(table.Entry{}, changes...); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		request, err := r.request(&tab, &poolpb.GrantRequest{Slots: 256})
		if _, ok := placement.Choose(request); err != nil || !ok {
			b.Fatal("no grant: ", err)
		}
	}
}
