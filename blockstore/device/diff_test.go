package device

import (
	"fmt"
	"math"
	"reflect"
	"slices"

	"dfs/blockstore"
)

// compareDiffs checks that Diff gives what Changes gives: for the whole store, for whole vdisks, and for single chunks.
func compareDiffs(d *Device, views []blockstore.View) error {
	intervals := []blockstore.Interval{{To: blockstore.Live}}
	var from blockstore.View
	for _, to := range views {
		intervals = append(intervals, blockstore.Interval{From: from, To: to})
		from = to
	}
	stacks, err := d.Stacks(nil, 1<<20)
	if err != nil {
		return err
	}
	var vdisks, chunks []blockstore.ChunkRange
	for pair := range slices.Chunk(stacks, 2) {
		id := pair[0].ChunkID
		vdisks = append(vdisks, blockstore.ChunkRange{VDisk: id.VDisk, Last: math.MaxUint64})
		chunks = append(chunks, blockstore.ChunkRange{VDisk: id.VDisk, First: id.Chunk, Last: id.Chunk})
	}
	for _, ranges := range [][]blockstore.ChunkRange{nil, slices.Compact(vdisks), chunks} {
		if err := compareDiff(d, blockstore.DiffQuery{Intervals: intervals, Ranges: ranges}); err != nil {
			return fmt.Errorf("diff of %v: %w", ranges, err)
		}
	}
	return nil
}

func compareDiff(d *Device, q blockstore.DiffQuery) error {
	const limit = 3
	got := make([][]blockstore.Change, len(q.Intervals))
	for more := true; more; more = q.After != nil {
		page, err := d.Diff(q, limit)
		if err != nil {
			return err
		}
		if len(page.Changes) >= limit+len(q.Intervals) {
			return fmt.Errorf("a page has %d changes", len(page.Changes))
		}
		for _, c := range page.Changes {
			got[c.Interval] = append(got[c.Interval], c.Change)
		}
		q.After = page.Next
	}
	for i, t := range q.Intervals {
		all, _, err := d.Changes(t.From, t.To, nil, 1<<20)
		if err != nil {
			return err
		}
		var want []blockstore.Change
		for _, c := range all {
			covers := func(r blockstore.ChunkRange) bool {
				return r.VDisk == c.VDisk && r.First <= c.Chunk && c.Chunk <= r.Last
			}
			if len(q.Ranges) == 0 || slices.ContainsFunc(q.Ranges, covers) {
				want = append(want, c)
			}
		}
		if !reflect.DeepEqual(got[i], want) {
			return fmt.Errorf("%+v: got %v, want %v", t, got[i], want)
		}
	}
	return nil
}
