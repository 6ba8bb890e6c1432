// Package replay raises inotify's events on a mount for the changes of other file servers.
//
// No FUSE notification raises such an event, but a system call does. So a helper process repeats each change on the mount,
// and the mount answers the helper's requests from a script instead of the file system:
//
//	Replayer               helper              kernel                      Stage
//	  |-- create d/a -------->|                   |                          |
//	  |                       |-- mknodat ------->|-- LOOKUP d/a ----------->|
//	  |                       |                   |<- absent ----------------|  although d/a exists
//	  |                       |                   |-- MKNOD d/a ------------>|
//	  |                       |                   |<- a phantom, timeout 0 --|  nothing is written
//	  |<-- done --------------|<------------------|  IN_CREATE for d's watchers
//
// A phantom is a node that only the helper gets. An event in a directory's watch has a name and no inode, so a phantom
// raises the same event as the file would. It needs no lock, and the file need not exist any more. The real node is used
// for a close, and if the kernel has it, because a program may then watch the file itself.
//
// # Contract
//
//   - Nothing is changed: Files has only reads, and the adapter passes no changing request of the helper on.
//   - A change that nobody watches is skipped, so it takes no lock from its writer. If /proc may hide watches, each node
//     that the kernel has counts as watched.
//   - Every reply to the helper has the timeout 0. Any other task that meets a staged name asks again, and gets the truth.
//   - The kernel keeps a real node's attributes in one place for all tasks. So the helper gets the true ones, and a revoke
//     waits until the kernel has stored them (fs/internal/pagecoherence).
//   - A LOOKUP that differs from the kernel's entry removes that entry (d_invalidate). That unmounts what is mounted below,
//     marks open descriptors as deleted, and makes getcwd fail. So a name that is in use is never hidden. The change then
//     raises IN_ATTRIB for the name, and its exact event follows once the name is free.
//   - A change that raises only that event, or none, causes a warning.
//
// # Limits
//
// docs/reference/differences.md has the rules for users. These are the rare cases:
//
//   - A name is in use if a program here has looked it up before its event, and has the file open, keeps looking it up, or
//     has such a name in the path of its working directory or of a mount. The mere use of a file does not weaken its own
//     removal, or its move within the mount.
//   - Some uses are invisible: O_PATH, an open FIFO or device, a process that /proc hides, and a use in the last
//     milliseconds before the event. Such a descriptor then shows "(deleted)" in /proc, getcwd fails for a moment, or a
//     mount there is detached.
//   - A change gets only IN_ATTRIB if this mount has made the name again since, or if owedMax exact events are waiting.
//   - An executable in use gets its IN_CLOSE_WRITE late.
//   - IN_CLOSE_WRITE is left out while this mount is writing the file. IN_OPEN comes just before it.
//   - A file with several names has its events under the one that its writer has looked up or made last.
//   - Names that begin with .dfs-webdav- or .dfs-unfinished- have no events, except for directories and special files.
//   - A watch on a file itself misses a changed link count, a replacement by an upload, an executable's IN_CLOSE_WRITE,
//     some IN_MODIFY of a growing file, and IN_DELETE_SELF while the file is open here.
//   - IN_MOVE_SELF is missing if a program has used the new name first.
//   - /proc does not show the watches of an inotify descriptor that no process has, as while it passes through a socket.
//     They miss the changes until a scan finds them.
//   - With Options.Subscribe, events begin only when a search has found a watch, and a watch that /proc hides starts none.
//   - A recursive watcher gets 0.5 s to look at a new directory. In a burst of directories that nobody looks at, that
//     falls to 5 ms, except where a watcher has just reacted.
//
// # Parts
//
//	Replayer   takes the notices in their order; steps.go says how it retries, and demand.go when it subscribes
//	watches    which changes somebody watches
//	attempt    chooses the calls for one notice; paths.go finds the way to its directories
//	owedEvents the exact events that wait for a name in use
//	Stage      answers the helper
//	Nodes      what the kernel has, and what other tasks do with it
//	newDirs    gives recursive watchers the time to add a watch
//	runner     starts, pauses and replaces the helper
package replay
