package mounting

import (
	"dfs/internal/activity"
	"dfs/internal/lockstate"
	"dfs/internal/router"
)

// newMonitor returns the monitor of a mount. A file server in this process reports its figures to the leader.
func newMonitor(fsys fileSystem) *activity.Monitor {
	monitor := activity.NewMonitor()
	monitor.LogNode = uint64(router.AccessLogNode)
	if server, ok := fsys.(localServer); ok {
		monitor.DirtyBytes = func() uint64 { return uint64(server.Stats().PendingBytes) }
		server.SetCounters(func() lockstate.Counters {
			s := monitor.Counters()
			return lockstate.Counters{ReadBytes: s.ReadBytes, WrittenBytes: s.WrittenBytes, Latency: s.Latency()}
		})
	}
	return monitor
}

// Stats returns the mount's figures. It does not wait for the cluster.
func (m *Mount) Stats() activity.Stats { return m.monitor.Stats() }
