package blockrpc

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
)

// A log that commits 10 MB/s in order, and a writer that always has another large record.
func TestSmallRecordsPassBulkOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, commitTime = 256 << 10, 26 * time.Millisecond
		var lane bulkLane
		ctx, stop := context.WithCancel(t.Context())
		log, ended := make(chan *laneTicket, 48), make(chan int)
		go func() {
			defer close(log)
			for writer := new(laneHistory); ctx.Err() == nil; {
				if ticket, err := lane.enter(ctx, writer, size); err == nil {
					log <- ticket
				}
			}
		}()
		go func() {
			commits := 0
			for ticket := range log {
				time.Sleep(commitTime)
				lane.leave(ticket, true)
				commits++
			}
			ended <- commits
		}()
		start, small := time.Now(), new(laneHistory)
		time.Sleep(5 * time.Second)
		for i := range 10 {
			_, _ = lane.enter(ctx, small, 4096)
			wait := time.Duration(len(log)+1) * commitTime
			if wait > 300*time.Millisecond || i > 3 && wait > 80*time.Millisecond {
				t.Errorf("small record %d waits for %v", i, wait)
			}
			time.Sleep(wait)
		}
		stop()
		if busy := time.Duration(<-ended) * commitTime; busy != time.Since(start) || lane.inLog != 0 || len(lane.waiting) != 0 {
			t.Errorf("the log was busy for %v of %v; %d bytes are left", busy, time.Since(start), lane.inLog)
		}
	})
}

func TestBulkReadsSpread(t *testing.T) {
	withClient(t, 3, 1, func(t *testing.T, _ *group, c *Client) {
		if _, _, err := c.Read(t.Context(), []blockstore.ReadSpan{{VDisk: 3, Count: 256}}, 1); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		idle, asked := c.rd.hedge(&c.opts), map[string]int{}
		if small := c.beginRead(1, 1); small != (route{}) || len(c.rd.outstanding) > 0 {
			t.Fatalf("a small read has the route %v, with %v outstanding", small, c.rd.outstanding)
		}
		for range 6 {
			asked[c.candidates(1, c.beginRead(256, 1))[0].Address]++
		}
		for address, reads := range asked {
			if reads != 2 {
				t.Errorf("%q got %d of 6 reads", address, reads)
			}
		}
		if busy := c.rd.hedge(&c.opts); busy <= idle {
			t.Errorf("a second replica is asked after %v, with 6 MiB outstanding", busy)
		}
	})
}
