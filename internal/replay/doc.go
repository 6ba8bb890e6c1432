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
//   - Every reply to the helper has the timeout 0. Any other task that meets a staged name asks again, and gets the truth.
//   - The kernel keeps a real node's attributes in one place for all tasks. So the helper gets the true ones, and the
//     inode's lock stays pinned until the kernel has stored them.
//   - A LOOKUP that differs from the kernel's entry removes that entry (d_invalidate). That unmounts what is mounted below,
//     marks open descriptors as deleted, and makes getcwd fail. So a name that is in use is never hidden. The change then
//     raises IN_ATTRIB for the name.
//   - A change that raises only that event, or none, causes a warning.
//
// # Parts
//
//	Replayer   takes the notices in their order, and retries
//	attempt    chooses the calls for one notice; paths.go finds the way to its directories
//	Stage      answers the helper
//	Nodes      what the kernel has, and what other tasks do with it
//	newDirs    gives recursive watchers the time to add a watch
//	runner     starts, pauses and replaces the helper
package replay
