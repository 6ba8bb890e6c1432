// Package fs is the file server: the only place that knows inodes and
// directories. The same code runs inside `dfs mount` and, for thin clients, on the nodes.
//
// # Contract
//
// A FileSystem is used through one interface (vfs.go). Once a changing call has
// returned, every later call on any file server of the cluster sees the change. It
// is durable when Fsync (of the file), FsyncDir (of the directory; of the root: everything
// before it) or SyncAll has returned, or at once with O_SYNC and O_DSYNC. A crash of
// the file server leaves a prefix of its operations, each whole; what the
// log holds back is never older than its FlushAfter and one acknowledgement.
// A write to the pool, and every later operation, can also wait up to 4 s to enter the log (package direct).
//
// Data that was acknowledged and then lost, because the session with the cluster was ended, is
// told as EIO once to every descriptor of that file. A cluster that does not answer is waited for,
// bounded by Options.QuorumWait; then the call fails with EIO and what is dirty stays. From then on
// lookups, stat and statfs fail at once until the cluster is back.
//
// # How it works
//
//	operation ──► locks (pin.go, ilock.go) ──► tx (tx.go): copies of inodes and blocks
//	                                             │ commit: reserve space, wal.Log.Commit, swap the copies in
//	                                             ▼
//	          blockcache, nodes (node.go) ── answers, as long as the lease lives
//
// Inodes, directories and attributes are encoded by package layout.
// The template of every operation is at Server, the order of locks in pin.go, and the steps of a revoke in revoke.go.
//
//	internal/contents        a file's bytes: where they are stored, and how they are read and changed
//	internal/blockcache      cached blocks and their replacement
//	internal/pagecoherence   what the kernel may hold of a file
//	internal/space           reserved blocks and unused inode numbers
//	internal/direct          the queue in which bulk writes wait for the pool; it describes their whole path
//	internal/mover           moves pieces to the pool, through movingFiles
//	blockReader              reads from the store and the pool
//	reservation, admission   a session's room in the store; one large write's room in the store and the pool
//	quotaClient, labelWalk   a session's allowances; passing a new quota on to all below
//	usage                    the figures of statfs
//	orphans, reaper, sweeper the orphan list, freeing in steps, and finding what to free
//	Collector                the same for ended sessions, without a mount
//	prefetcher               read-ahead
//	siblings                 prefetch of nearby inodes and small files, chosen by internal/locality
//	announce.go, probe       notices of changes, and the reads of a mount that replays them
//	replyCache               exactly-once changes of thin clients
//	handOver, handOverHints  fewer round trips when a lock moves between servers
//
// # Recovery
//
// A file server keeps nothing on a disk of its own. When its session was ended it drops its caches, tells
// the loss, and goes on with the next Backend that Attach gives it; open files stay open. What a dead one left (unlinked files,
// truncations in steps) stands in its orphan list, which any other adopts or a Collector frees.
package fs
