// Package rescue saves the files whose changes a session could not make durable before it ended.
//
// # Contract
//
// Unless the process crashes, a regular file that has lost contents or a name ends up whole in its place, or as a copy in
//
//	/dfs-rescued/<uid>/<date time host>/<old path>
//
// The copy is the file as its writer last saw it, with its holes, owner, mode without set-id bits, times and cached
// extended attributes. <uid> is that writer, and no other user can reach the copy (writers.go, folder.go). Nothing is
// merged or overwritten. If the copy may differ from what the writer saw, its name has one of the suffixes of package away.
//
// These get no copy: a file without a name, a file that has lost only attributes, and the changes of thin clients, which
// repeat them. Nor do the durable files below a directory whose rename was lost. They stay under its former name,
// and a note in the same folder lists such moves (moves.go).
//
// Programs go on as if their changes had been applied. The Interlock refuses the calls with which they would then destroy
// data. No lost change is made again, except one that narrowed access (access.go).
//
// # Steps
//
//  1. The session's Journal notes each change of a regular file, until that change is durable. It holds no blocks,
//     because the cache keeps each block until its record is durable. That includes blocks that are in the pool already.
//  2. When the session ends, Rescuer.Take copies the blocks out of its cache. A file then consists of these blocks, of
//     holes, and of its durable part, which no lost change has touched (file.go).
//  3. Rescuer.Run works in the next session, with ordinary operations. It skips a file that is whole in its place: the
//     cluster may have applied records whose acknowledgement was lost.
//  4. It writes any other file to an unnamed one, and reads the durable part from the cluster on the way (copy.go).
//     Then it links the copy. The log keeps the order of operations, so a copy with a name is whole.
//  5. It flushes, and only then forgets the file. If that session ends too, the next one looks whether the copy has its
//     name, and otherwise starts again. The rescue's own operations are never rescued.
//
// The dirty pages of a mapping come later, when their write-back is refused. They join the file before step 3 (pages.go).
//
// What still waits when the mount ends passes to the next mount, through the local disk (spool.go, bundle.go). A
// mount that may be killed or lose its power writes such a bundle in advance (provisional.go).
//
// # Changes by others
//
// Each change of a file raises its ctime. The durable part is as the writer saw it if the cluster's inode has the times
// and the size of a state that the Journal has noted. So another mount's chmod or rename also gives the copy a suffix. A ctime
// is the only evidence, because a program can restore an mtime. A file that was wholly in memory never gets one.
//
// # Memory
//
// The cache bounds what one session can lose. Once the waiting files take heldBytesMax, Rescuer.IsFull holds. The file
// server then makes each change durable before it replies, so a further session's end adds nothing.
// The pages of mappings may take heldBytesMax more. Further ones are lost.
package rescue
