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
// reported to every descriptor of that file: the next write and each close return EIO, until an fsync has
// reported the loss (lost.go). A cluster that does not answer is waited for,
// bounded by Options.QuorumWait; then the call fails with EIO and what is dirty stays. From then on
// lookups, stat and statfs fail at once until the cluster is back.
//
// # Where to start
//
// Package fuse turns each request of the kernel into a call of Server, by way of the router, which adds the directory
// .dfs. A write goes from conn.Write (fuse/ops_file.go) through Router.Write (fileserver/router/handles.go) to
// Server.Write. docs/internals/thin-write.md follows the other way in, from `dfs write`. docs/reference/glossary.md
// and docs/internals/terms.md explain the words. Read these functions, in this order:
//
//  1. server.go: the comment of Server has the steps of every operation. Server.do runs one in the current session, which
//     holds the locks, the caches and the log. Its inodeCache, ss.nodes, locks and loads inodes. The type node is the
//     cached state of one inode, and a pin is an operation's use of a cluster lock. You can skip each call of s.guard and
//     ss.guard, the lossGuard: it delays or refuses a call only during a dropout, or after a session has lost changes.
//  2. create.go: Server.Create calls make, which shows all those steps for a new file. For one that exists, handles.go
//     has Server.Open. Each close(2) calls Flush, which writes nothing: it drops the process's POSIX locks, and reports
//     data that an ended session has lost. After the last close, Release drops the handle and its flock, and has an
//     unlinked file freed. Only fsync.go waits for the disks: in Fsync, and at the unlock of a synced file.
//  3. read.go: Read, then readHandle. That locks the inode, loads it with LoadForRead, and calls contents.File.ReadAt.
//     "From a cache miss to the disks" follows ReadAt. All else is prefetch, which you can skip: the lock's grant may bring
//     the inode and its first blocks (inodeCache.acquire), and LoadForRead starts the other speculative reads.
//  4. write.go has a write's steps in their order. write cuts the data into portions of 4 MiB.
//     writePortion does the waits that need the file unlocked. writeLocked waits until the dirty data is under its limit
//     (admitWrite), and then locks and loads the inode. writeLoaded finds the offset, and the room in the store or the
//     pool (admission). writeSteps cuts steps of 256 KiB, and commitStep puts each into a tx with contents.Edit.Write.
//     The bytes of a tiny file go into its inode, and those of a larger one into blocks. You can skip n.kernel, pending,
//     restoreErased and restoreTails, which keep the kernel's cached pages right. You can also skip movable and streams,
//     which matter only if the data may go to the pool.
//  5. tx.go: a tx holds private copies of inodes and blocks. commit encodes them, reserves space, hands the operation to
//     the log, and swaps the copies into the caches. All that is in memory. The write leaves this package in submit,
//     which commit reaches through reserveAndHand and hand. Back in writeLoaded, answer checks the lease, and write(2)
//     returns. With O_SYNC, write calls fsync first.
//  6. lifecycle.go: sessionState has a session's five states. Server.Close flushes, returns reserved space, frees unlinked
//     files, stops the session, and flushes what was committed meanwhile. SaveUnsent writes what could not be flushed to
//     the local disk. At an unmount, ending.run of fileserver/mounting calls SyncAll, then Close through
//     fileserver.FileServer.Close, then SaveUnsent. If SyncAll fails, SaveUnsent comes first and Close has nothing to do.
//     If the cluster ends the session first, SessionEnded notes the lost changes in their files' handles, and
//     fileserver.FileServer.heal calls Attach for the next session. Handles stay open, but one that has lost a POSIX lock
//     or flock fails from then on (resume.go). The programs that another mount has overtaken are refused (overtaken.go).
//
// # From a cache miss to the disks
//
// contents.File.load reads the missing blocks into the cache. For a file in the pool, readMapped finds where each one is.
// Both ways lead through contentsSource (store.go). A missing inode comes from the store, through inodeCache.load (node.go).
//
//   - The store: blockrpc's viewReader.ReadInto asks any replica that has applied inodeCache.minIndex, which covers the grant
//     of the cluster lock and this session's records. There raftstore's ReadLocalInto reads the device.
//   - The pool: poolrpc.Client.Get asks a node with a copy, and TryGet does so for a lone small read. There served_get.go
//     calls Service.Read or ReadRows of node/storage, which read a disk.Disk.
//
// # From submit to the disks
//
// The session's log is in memory: a direct.Queue (session.queue) in front of a wal.Writer (Backend.Log). Only the
// replicas' Raft log is on a disk. While the queue is empty, it passes a small write on at once:
//
//  1. wal.Writer.Commit adds the operation to the running transaction, beside earlier ones. The rest runs after write(2).
//  2. The writer seals that transaction into one record when it is full, or when an fsync or a revoke waits for it.
//     Otherwise Writer.ripen seals it once no operation has come for IdleFlush (50 ms), or after FlushAfter (1 s).
//     For an fsync, sealWanted may wait for an acknowledgement, or a moment for further fsyncs (wal/gather.go).
//  3. Writer.step passes the record to its sink, blockrpc.Client.Submit, as fileserver/fileserver.go has wired it. runWrites
//     sends it to the leader.
//  4. There, proposer.run (blockrpc/write_server.go) waits in lane.enter, which limits the bulk records in the log. It calls
//     ProposeAsync (raftstore/propose.go), and Raft sends the record to the other replicas.
//  5. On each replica, Raft calls raftlog.Store.StoreLogs. Its default backend, seglog.Log.Append, writes the record to
//     the disk and syncs it. The record is durable once a majority has done so.
//  6. On each replica, Raft calls raftstore's fsm.Apply. That leads through replsync.Copier.Deliver and
//     applier.Applier.Apply to device.Device.Apply, which changes the blocks in place. A checkpoint syncs them.
//  7. Once the leader has applied the record, a lone voter waits for its standby's log (standby.Feeder.Await). Then
//     proposer.answer replies, and the client calls Writer.acknowledge.
//
// A commit leaves its generation in node.lastGen. Server.Fsync waits for step 7 of that generation, through session.flushNode
// and session.flush. That first calls drain, which sends waiting bulk data to the pool, or to the log if that is quicker.
// It then calls direct.Queue.Flush and Writer.Flush. Last, syncOthers takes the file's lock unless this mount holds it, so
// that another mount flushes its changes too.
//
// A lone fsync, the usual case of a database, takes a shortcut in place of steps 3, 4 and 7. It does so if no other flush
// waits, all earlier records are acknowledged, the record has at most 60 KiB, and the last commit took less than 3 ms
// (blockrpc's isQuick). Writer.commitItself seals the record on the fsync's own goroutine, and blockrpc.Client.Shortcut
// sends it over a read connection. On the leader, commitLone calls raftstore's Propose, and replies after steps 5 and 6
// and the standby. If that fails, or takes more than 50 ms, the record goes on with step 3.
//
// With a pool, the data of a bulk write skips the Raft log. Such a write is part of at least 64 KiB of consecutive new bytes
// (direct.Queue.Streams). It waits in the queue, as do all later operations, and write(2) returns at once. The mover
// sends the data with grants.Run.Put, through poolrpc's writer.go and served_put.go. On each node, storage.Service calls
// disk.Disk.WriteRun and Sync. Then only pointers take the steps above. Read the package comment of internal/direct next.
// docs/internals/architecture.md says where each of these packages is.
//
// # Parts
//
// Package layout encodes inodes, directories and attributes. pin.go has the order of locks, and revoke.go the steps that
// give a lock to another file server. verify.go has the checks against faults of memory.
//
//	internal/contents        a file's bytes: where they are stored, and how they are read and changed
//	internal/blockcache      cached blocks and their replacement
//	internal/pagecoherence   what the kernel may hold of a file
//	internal/prefetch        every read of what may be needed next
//	internal/stock           reserved blocks and unused inode numbers
//	internal/allowance       what a session may still add to each quota tree
//	internal/direct          the queue in which bulk writes wait for the pool
//	internal/rescue          saves the files whose changes have ended with a session
//	internal/mover           moves pieces to the pool, through movingFiles
//	inodeCache               locks, loads and invalidates inodes: node.go, pin.go, revoke.go
//	lossGuard                all about dropouts and lost changes; its comment lists the files
//	blockReader              reads from the store and the pool
//	reservation, admission   a session's room in the store; one large write's room in the store and the pool
//	quotaClient, labelWalk   asking for allowances; passing a new quota on to all below
//	usage                    the figures of statfs
//	orphans, reaper, sweeper the orphan list, freeing in steps, and finding what to free
//	Collector                the same for ended sessions, without a mount
//	announcer, probe.go      notices of changes, and the reads of a mount that replays them
//	replyCache               exactly-once changes of thin clients
//
// # Recovery
//
// A file server needs no disk of its own, except for SaveUnsent. When its session was ended it drops its caches, tells
// the loss, and goes on with the next Backend that Attach gives it; open files stay open. With Options.Rescue it then saves
// the files that have lost contents or a name: see internal/rescue. What a dead one left (unlinked files,
// truncations in steps) stands in its orphan list, which any other adopts or a Collector frees.
package fs
