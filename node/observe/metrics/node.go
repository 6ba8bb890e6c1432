package metrics

import (
	"errors"
	"time"

	"dfs/blockstore/raftstore"
	"dfs/internal/base/stats"
	"dfs/internal/client/backupjob"
	"dfs/internal/vocab/lockstate"
	"dfs/internal/vocab/quota"
	"dfs/internal/wire/snapshotpb"
	"dfs/pool/report"
	"dfs/wal"
)

// Node is one reading of a node's figures.
type Node struct {
	Status     raftstore.Status             // with Stats
	Operations map[string]stats.Snapshot    // of the file service
	Snapshots  *snapshotpb.OverviewResponse // nil unless the node leads a cluster that has the feature
	Quotas     []quota.Report               // nil unless the node leads
	Pool       *report.Pool                 // nil unless the node leads
	Jobs       []backupjob.Job              // nil unless the node leads
	Sessions   []lockstate.Session          // nil unless the node leads
}

// leaderSilenceMax is how long a ready follower may go without a message from its leader. A removed node keeps the
// name of its last leader.
const leaderSilenceMax = 10 * time.Second

// Alive returns an error if the node needs a restart. The text has no path, unlike Status.Failure.
func (n Node) Alive() error {
	if n.Status.Failure != "" {
		return errors.New("the node has stopped on an error; read its log")
	}
	return nil
}

// Ready returns an error unless the node serves reads and knows a leader.
func (n Node) Ready() error {
	switch s := n.Status; {
	case s.Failure != "":
		return n.Alive()
	case s.Leader == "" || s.Leader != s.Node && time.Since(s.LastContact) > leaderSilenceMax:
		return errors.New("the node has no leader")
	case !s.Ready:
		return errors.New("the node is catching up")
	}
	return nil
}

func (n Node) export(out sink) {
	s := n.Status
	out.with("node", string(s.Node)).gauge("node_info", "The id of the node.", 1)
	out.flag("node_ready", "Whether /readyz succeeds.", n.Ready() == nil)
	out.flag("node_is_leader", "Whether the node is the leader.", s.Role == "Leader")
	out.flag("node_has_leader", "Whether the node knows a leader.", s.Leader != "")
	out.flag("node_catching_up", "Whether the node is copying from another replica.", s.CatchUp.Active)
	out.gauge("node_disk_used_bytes", "Size of the node's block files.", float64(s.DeviceUsedBytes))
	out.gauge("node_disk_free_bytes", "Free space on the node's disk.", float64(s.DeviceFreeBytes))
	out.counter("node_bad_blocks_total", "Damaged blocks found.", s.Repairs.Found)
	out.counter("node_repaired_blocks_total", "Damaged blocks repaired.", s.Repairs.Repaired)
	out.gauge("raft_term", "The current term, which rises with each election.", float64(s.Term))
	out.gauge("raft_members", "Members of the cluster.", float64(len(s.Members)))
	out.gauge("raft_applied_index", "The last log entry that the node has applied.", float64(s.AppliedIndex))
	out.gauge("raft_log_bytes", "Size of the node's log.", float64(s.LogBytes))
	out.gauge("store_capacity_bytes", "Capacity of the store; 0 until it is measured.", float64(s.Space.CapacityBlocks)*wal.BlockSize)
	out.gauge("store_used_bytes", "Used space of the store.", float64(s.Space.UsedBlocks)*wal.BlockSize)
	out.gauge("sessions", "Sessions of file servers, absent ones included.", float64(s.Writers))
	out.certificate(s.CertificateExpires)
	for op, h := range n.Operations {
		if h.Count() > 0 { // so that a node without thin clients has few series
			out.with("op", op).histogram("file_service_duration_seconds", "Duration of the calls of thin clients.", h)
		}
	}
	exportSpeed(out, s.Stats)
	exportSnapshots(out, n.Snapshots)
	exportSpace(out, s.Space, n.Pool)
	exportPool(out, n.Pool)
	exportJobs(out, n.Jobs)
	exportQuotas(out, n.Quotas)
	exportAbsence(out, n.Sessions)
}

func (s sink) certificate(expires time.Time) {
	if !expires.IsZero() {
		s.gauge("certificate_expiry_timestamp_seconds", "When the certificate of this process expires.", float64(expires.Unix()))
	}
}

func exportSpeed(out sink, s *raftstore.Stats) {
	out.counter("node_read_bytes_total", "Bytes of blocks read from this replica.", s.ReadBytes)
	out.counter("node_written_bytes_total", "Bytes applied to this replica.", s.WrittenBytes)
	out.histogram("commit_duration_seconds", "Time from a proposal until it is applied, on the leader.", s.Commit)
	out.histogram("disk_sync_duration_seconds", "Duration of a durable append to the log.", s.Sync)
	out.gauge("disk_slow_streak_seconds", "Time spent in the current streak of slow appends to the log.", s.SlowSync.Time.Seconds())
	for _, p := range s.Peers {
		peer := out.with("peer", string(p.Node))
		peer.histogram("peer_round_trip_seconds", "Round trip of the leader's heartbeats.", p.RoundTrip)
		peer.histogram("peer_append_duration_seconds", "Time until a follower has stored the entries of a request.", p.Append)
		peer.counter("peer_sent_bytes_total", "Bytes of log entries delivered to a follower.", p.SentBytes)
		peer.gauge("peer_slow_streak_seconds", "Time spent in the current streak of slow requests to a follower.", p.Slow.Time.Seconds())
	}
}

func exportSnapshots(out sink, s *snapshotpb.OverviewResponse) {
	if s == nil {
		return
	}
	out.gauge("snapshots", "Snapshots of the file system.", float64(s.GetCount()))
	out.gauge("snapshots_held_bytes", "Used space that only snapshots need.",
		float64(s.GetHeldBlocks()+s.GetPoolHeldBlocks())*wal.BlockSize)
	out.gauge("snapshots_pool_held_bytes", "Space in the pool that only snapshots need.",
		float64(s.GetPoolHeldBlocks())*wal.BlockSize)
	out.flag("snapshot_schedule_waiting", "Whether a scheduled snapshot waits for data to move to the pool.",
		s.GetWaitsUntilUnixNanos() != 0)
	out.flag("snapshot_schedule_failing", "Whether the last scheduled snapshot failed.", s.GetFailure() != nil)
	out.flag("backup_unfinished", "Whether the first backup into a directory has yet to finish.",
		s.GetUnfinishedBackup() != nil)
	if b := s.GetStalestBackup(); b != nil {
		out.gauge("backup_timestamp_seconds", "Time of the last finished backup; of several directories, the earliest.",
			float64(b.GetUnixNanos()/int64(time.Second)))
	}
}
