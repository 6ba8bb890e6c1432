package raftnet

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestMeterTellsASlowLinkFromAnAbsentFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		heartbeat := func() { m.sent("b:1", &raft.AppendEntriesRequest{}, time.Now(), nil) }
		request := func(bytes, seconds int, heartbeats bool, err error) int {
			begun := time.Now()
			for range seconds {
				if time.Sleep(time.Second); heartbeats {
					heartbeat()
				}
			}
			if err == nil {
				heartbeat()
			}
			m.sent("b:1", &raft.AppendEntriesRequest{Entries: []*raft.Log{{Data: make([]byte, bytes)}}}, begun, err)
			return m.Links([]raft.Server{{ID: "b", Address: "b:1"}})["b"].Slow.Count
		}
		heartbeat()
		if request(8192, 10, false, os.ErrDeadlineExceeded)+request(8192, 5, false, nil) != 0 {
			t.Error("a partition or a pause counts as a slow link")
		}
		if request(8192, 1, true, nil) != 1 || request(8192, 10, true, os.ErrDeadlineExceeded) != 2 {
			t.Error("slow requests to a reachable follower do not count")
		}
		for _, c := range []struct{ bytes, want int }{{100, 2}, {8192, 0}} {
			request(c.bytes, 0, true, nil)
			request(c.bytes, 0, true, nil)
			if got := request(c.bytes, 0, true, nil); got != c.want {
				t.Errorf("after fast requests of %d bytes the streak has %d requests, want %d", c.bytes, got, c.want)
			}
		}
		if m.Links(nil); len(m.links) != 0 {
			t.Error("a removed member is remembered")
		}
	})
}
