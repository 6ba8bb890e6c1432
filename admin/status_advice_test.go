package admin

import (
	"strings"
	"testing"
	"testing/synctest"
)

func TestAdviceAfterChangeOfAddress(t *testing.T) {
	for name, change := range map[string]func(reports){
		"follower":                 func(r reports) { delete(r, "c:1") },
		"leader":                   func(r reports) { delete(r, "a:1") },
		"asked at its new address": func(r reports) { r["c:1"].Leader = ""; r["c:2"] = r["c:1"]; delete(r, "c:1") },
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeCluster{reports: healthyReports("a", "b", "c")}
			change(f.reports)
			client := f.dial(t)
			if s, err := client.Status(t.Context()); err != nil || !strings.Contains(s.Next, "dfs node move") {
				t.Errorf("%s: %+v, %v", name, s, err)
			}
			if _, err := client.MoveNodes(t.Context(), nil); err == nil {
				t.Errorf("%s: a move succeeds although no node advertises a new address", name)
			}
		})
	}
}

func TestLimitedBy(t *testing.T) {
	for _, c := range []struct {
		freeGiB, capacityGiB uint64 // of node b, beside two with 100; of the cluster
		want                 string
	}{{20, 17, "b"}, {98, 87, ""}, {20, 5, ""}} {
		synctest.Test(t, func(t *testing.T) {
			r := healthyReports("a", "b", "c")
			r["a:1"].DeviceFreeBytes, r["b:1"].DeviceFreeBytes, r["c:1"].DeviceFreeBytes = 100<<30, c.freeGiB<<30, 100<<30
			r["a:1"].Space.CapacityBlocks = c.capacityGiB << 18
			if s, err := (&fakeCluster{reports: r}).dial(t).Status(t.Context()); err != nil || s.LimitedBy != c.want {
				t.Errorf("%+v: %+v, %v", c, s, err)
			}
		})
	}
}
