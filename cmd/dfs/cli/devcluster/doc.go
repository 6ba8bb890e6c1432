// Package devcluster runs a cluster and a mount on this machine, for dfs dev. The nodes, the mount and the share are
// child processes of a supervisor, which starts them from its own executable.
//
// The data directory holds:
//
//	dev.json    the nodes' addresses, which must stay the same, and the pids of the last start
//	dev.lock    locked by the supervisor while it lives
//	mounts/     one file for each extra mount, with its mount point
//	node-a/ …   the nodes' data, beside node-a.log … and mount.log
//	share/      the share's keys and the demo account's password, beside share.log
//
// The mount always ends before the nodes, so that it can flush. That also holds when the supervisor is killed:
//
//  1. The kernel sends SIGTERM to the mount (PR_SET_PDEATHSIG), which flushes and exits.
//  2. The supervisor and the mount held the write end of a pipe, the lifeline. The nodes read its end of file and stop.
//
// The share ends in the same way as the mount.
//
// A recorded pid may have been reused, so a process gets a signal only if its command line still matches.
// All paths passed to this package are absolute, and mount points are free of symlinks.
package devcluster

import "time"

const (
	// startWait bounds a start: the replay of a full log, and the mount.
	startWait = 2 * time.Minute
	// stopWait is how long a process may take to stop before it is killed.
	stopWait = 30 * time.Second

	processPoll = 20 * time.Millisecond
	lockPoll    = 50 * time.Millisecond
)
