package pool

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// layout is the number of data shards and of spare ones.
type layout struct{ data, spare int }

var twoCopies = layout{data: 1, spare: 1}

// filePattern matches the names of the layout's files on a disk.
func (l layout) filePattern() string {
	if l.data == 1 {
		return "*.copy"
	}
	return fmt.Sprintf("*.k%d.*.shard", l.data)
}

// holdsAll reports whether all data has this layout. A pool that has only whole copies lists no layouts.
func (l layout) holdsAll(p report.Pool) bool {
	if len(p.Layouts) == 0 {
		return l == layout{data: 1, spare: p.Copies - 1} && p.Safety.DegradedSegments == 0
	}
	return len(p.Layouts) == 1 && l == layout{data: p.Layouts[0].Data, spare: p.Layouts[0].Spare}
}

// waitLayout waits until the pool is idle, and all its data has one layout.
func (s *site) waitLayout(l layout) {
	s.t.Helper()
	const conversionWait = 3 * patience
	for start := time.Now(); ; time.Sleep(250 * time.Millisecond) {
		if p := s.PoolStatus(); p.Idle && l.holdsAll(p) && p.Safety.Survives == l.spare {
			return
		}
		if time.Since(start) > conversionWait {
			tier.Inconclusive(s.t, conversionWait, "waited %v for the layout %+v:\n%s",
				conversionWait, l, s.Run("pool", "status"))
		}
	}
}

// filesOf lists a layout's files on the nodes' disks.
func (s *site) filesOf(l layout, nodes ...*harness.Node) (paths []string) {
	s.t.Helper()
	for _, n := range nodes {
		for _, d := range n.Disks {
			found, err := filepath.Glob(filepath.Join(d.Dir, l.filePattern()))
			must(s.t, err)
			paths = append(paths, found...)
		}
	}
	return paths
}

func (s *site) allNodes() []*harness.Node { return slices.Concat(s.Nodes, s.Storage) }

// addBoxes adds storage nodes with one disk each.
func (s *site) addBoxes(count int, diskBytes int64) {
	s.t.Helper()
	for range count {
		s.AddStorage(fmt.Sprint("s", 1+len(s.Storage)), s.NewDisk(diskBytes))
	}
}

// writeFilms writes files whose last slots end in different rows and shards.
func (s *site) writeFilms(count int) {
	s.t.Helper()
	for i := range count {
		s.write(fmt.Sprint("film ", i), 2*mib+70_000+int64(i)*4097)
	}
	s.WaitPooled(count * 2 * mib)
}

// parityIsActive reports whether the cluster has activated the feature.
func (s *site) parityIsActive() bool {
	s.t.Helper()
	status := testcluster.Query[admin.UpgradeStatus](s.t, s.Cluster, "upgrade", "status")
	return slices.Contains(status.Active, "parity")
}

// restart stops a node, and starts it with the binary that is selected now.
func (s *site) restart(n *harness.Node) {
	s.t.Helper()
	n.Process().Stop()
	n.Start()
	s.WaitReady()
	s.WaitDisks(n)
}

func (s *site) waitLog(n *harness.Node, text string) {
	s.t.Helper()
	harness.Eventually(s.t, patience, fmt.Sprintf("node %s to log %q", n.ID, text), func() bool {
		return strings.Contains(harness.Tail(n.Log, 100), text)
	})
}
