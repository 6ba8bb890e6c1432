package metrics

import (
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"dfs/blockstore/raftstore"
	"dfs/fuse/activity"
	"dfs/internal/base/stats"
	"dfs/internal/client/backupjob"
	"dfs/internal/vocab/lockstate"
	"dfs/internal/vocab/quota"
	"dfs/internal/wire/snapshotpb"
)

func routesOf[R Reading](read func() R) http.Handler {
	routes := http.NewServeMux()
	Serve(routes, prometheus.NewRegistry(), read)
	return routes
}

func get(h http.Handler, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w
}

// everything returns the metrics of a leader and a mount that have all figures.
func everything() string {
	var h stats.Histogram
	h.Observe(time.Microsecond)
	h.Observe(3 * time.Millisecond)
	h.Observe(time.Hour)
	operations := map[string]stats.Snapshot{"read": h.Snapshot(), "unused": {}}
	node := Node{Operations: operations, Snapshots: &snapshotpb.OverviewResponse{StalestBackup: &snapshotpb.Backup{}},
		Status: raftstore.Status{Node: "a", CertificateExpires: time.Now(),
			Stats: &raftstore.Stats{Sync: h.Snapshot(), Peers: []raftstore.PeerStats{{Node: "b"}}}}}
	node.Pool = examplePool()
	node.Status.Space.CapacityBlocks = 1000
	node.Status.Space.UsedBlocks = 800
	node.Snapshots.HeldBlocks, node.Snapshots.PoolHeldBlocks = 1, 2
	node.Quotas = []quota.Report{{}}
	node.Jobs = []backupjob.Job{{}}
	node.Sessions = []lockstate.Session{{}}
	mount := Mount{Operations: []activity.OperationStats{{Name: "read"}}}
	return get(routesOf(func() Node { return node }), "/metrics").Body.String() +
		get(routesOf(func() LockedNode { return LockedNode{} }), "/metrics").Body.String() +
		get(routesOf(func() Storage { return Storage{} }), "/metrics").Body.String() +
		get(routesOf(func() Mount { return mount }), "/metrics").Body.String()
}

func TestHistogramsAreCumulative(t *testing.T) {
	text := everything()
	for _, line := range []string{`bucket{le="1.6e-05"} 1`, `bucket{le="0.002048"} 1`, `bucket{le="0.004096"} 2`,
		`bucket{le="33.554432"} 2`, `bucket{le="+Inf"} 3`, `sum 3600.003001`, `count 3`} {
		if !strings.Contains(text, "\ndfs_disk_sync_duration_seconds_"+line+"\n") {
			t.Errorf("no line %s", line)
		}
	}
	if other := regexp.MustCompile(`(?m)^[^#d].*|.*op="unused".*`).FindString(text); other != "" {
		t.Errorf("unwanted line: %s", other)
	}
}

func TestShippedQueriesUseRealMetrics(t *testing.T) {
	text := everything()
	for _, file := range []string{"packaging/monitoring/alerts.yml", "packaging/monitoring/dashboard.json", "docs/reference/status.md"} {
		content, err := os.ReadFile("../../../" + file)
		names := regexp.MustCompile(`\bdfs_[a-z_]*[a-z]\b`).FindAllString(string(content), -1)
		if len(names) < 10 {
			t.Fatalf("%s names %d metrics (%v)", file, len(names), err)
		}
		for _, name := range names {
			isFamily := strings.HasSuffix(file, ".md") && strings.Contains(text, "# TYPE "+name+" ")
			if !isFamily && !strings.Contains(text, "\n"+name+" ") && !strings.Contains(text, "\n"+name+"{") {
				t.Errorf("%s uses %s, which nothing exports", file, name)
			}
		}
	}
}

func TestProbes(t *testing.T) {
	for name, c := range map[string]struct {
		status       raftstore.Status
		alive, ready int
	}{
		"leader":      {raftstore.Status{Node: "a", Leader: "a", Ready: true}, 200, 200},
		"follower":    {raftstore.Status{Node: "a", Leader: "b", Ready: true, LastContact: time.Now().Add(time.Hour)}, 200, 200},
		"removed":     {raftstore.Status{Node: "a", Leader: "b", Ready: true}, 200, 503},
		"no leader":   {raftstore.Status{Node: "a", Ready: true}, 200, 503},
		"catching up": {raftstore.Status{Node: "a", Leader: "a"}, 200, 503},
		"failed":      {raftstore.Status{Node: "a", Leader: "a", Ready: true, Failure: "/srv/secret: I/O error"}, 503, 503},
	} {
		routes := routesOf(func() Node { return Node{Status: c.status} })
		alive, ready := get(routes, "/healthz"), get(routes, "/readyz")
		if text := alive.Body.String() + ready.Body.String(); alive.Code != c.alive || ready.Code != c.ready || strings.Contains(text, "secret") {
			t.Errorf("%s: %d, %d: %s", name, alive.Code, ready.Code, text)
		}
	}
}

func TestHungReadingsFailAndDoNotPileUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waiting, disk := make(chan struct{}, 2*readingsMax), make(chan struct{})
		defer close(disk)
		routes := routesOf(func() Mount { waiting <- struct{}{}; <-disk; return Mount{} })
		for range 2 * readingsMax {
			if code := get(routes, "/healthz").Code; code != http.StatusServiceUnavailable {
				t.Fatalf("got %d", code)
			}
		}
		if len(waiting) != readingsMax {
			t.Errorf("%d readings are in progress", len(waiting))
		}
	})
}

func TestLockedNodeIsAliveAndNotReady(t *testing.T) {
	routes := routesOf(func() LockedNode { return LockedNode{ID: "a"} })
	alive, ready := get(routes, "/healthz"), get(routes, "/readyz")
	if alive.Code != 200 || ready.Code != 503 || !strings.Contains(ready.Body.String(), "dfs unlock") {
		t.Errorf("%d, %d: %s", alive.Code, ready.Code, ready.Body)
	}
	if text := get(routes, "/metrics").Body.String(); !strings.Contains(text, "\ndfs_node_locked 1\n") {
		t.Errorf("the metrics are:\n%s", text)
	}
}
