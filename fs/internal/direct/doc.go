// Package direct keeps bulk data out of the log.
//
// Every write is an ordinary operation on the store: it carries its data, and has reserved its space. A Queue stands
// before the log, and delays the writes of a stream while the mover copies their pieces to the pool. Rewrite then
// replaces their data by pointers. A piece is an aligned 256 KiB of a file, a slot holds one version of a piece, and a
// piece's pointer has a mask of the blocks that are read from its slot (packages slot and filemap).
//
// # Contract
//
//   - Operations reach the log whole and in the order of Add and Commit. All operations behind a delayed write wait
//     too.
//   - Every prefix of the queue leads to a state that programs saw, before and after each Rewrite. Only the place of
//     the data differs. So a crash, which loses the queue and a tail of the log, leaves a consistent file system.
//   - An operation is durable at the latest when Flush has returned for its generation. A synced slot alone does not
//     make a write durable.
//   - No record points to a slot that a copy lacks.
//   - The queue needs no pool. If the pool fails or is slow, the waiting operations go to the log as they are. So a
//     write is delayed for at most delayMax, beyond its wait for the link.
//
// # A bulk write
//
//	write(2) ──► Add ──► queue ──────────────────────── in order ──► log
//	                       │ a batch of pieces          ▲
//	                       └──► mover: copy, Put, adopt ┘ Rewrite
//
// The steps are:
//
//  1. The file server waits in Admit until the queue is below its limit. It locks the file, and asks Streams whether
//     the write belongs to a stream. It builds one operation for each piece, calls Add, and updates its caches.
//     write(2) returns, and readers see the data in the cache.
//  2. Add marks the write's piece as pending (pending.go). When the piece is complete, or somebody waits for it, or
//     its writer has stopped, it joins a batch for the mover (batches.go).
//  3. The mover copies each piece's current blocks, or borrows them from a write (lend.go), and puts them into a new
//     slot. The file is not locked during the Put.
//  4. When every copy has synced the slot, the file server locks the file. If the piece has not changed since step 3,
//     it calls Rewrite. If no waiting write can adopt the slot, it commits the adoption as an operation of its own.
//  5. The batch's pieces stop being pending, and the pump commits the operations at the queue's head (pump.go).
//  6. The space of each operation is settled for the record as it was committed. A write that was not rewritten is
//     reported to the mover, which later takes the piece from the store.
//
// The queue calls the mover and the stocks of space, and not the file server. The mover calls the file server for steps
// 3 and 4, through mover.Files.
//
// If a piece changes during its Put, nobody adopts that slot. The delay ends all the same, so those writes go to the
// log with their data, unless a later move finds them still in the queue. The end of its grant frees the slot.
//
// If the pool fails, the mover tries the batch once more with another grant. If the move still fails, or a time limit of
// pending.go runs out, all delays end. New writes are delayed again after retryAfter, once no batch is moving. Programs
// see no error, as long as the store has room for their data.
//
// # Waiting
//
// An fsync or a revoke waits for all that is queued before it. So the queue is only as long as the link and the disks
// need (limit.go), and the streams pause while another mount takes their locks (pause.go).
//
// # Example of a Rewrite
//
// A program writes 6 KiB to an empty piece, changes the file's mode, and writes the next 6 KiB. The file has no other
// blocks. Block 1 has two versions: its first half, and then the whole. The slot S gets the blocks 0, 1 and 2 as they
// are at the end. The counts are the inode's Blocks, Pooled and MapPages after each operation:
//
//	           before Rewrite              after Rewrite
//	           record's data    counts     record's data    mask      event     counts    the store
//	1. write   0, half of 1     2, 0, 0    half of 1        0         adopt S   3, 1, 1   gains block 1 and the map page
//	2. chmod   none             2, 0, 0    none             0         none      3, 1, 1
//	3. write   rest of 1, 2     3, 0, 0    none             0, 1, 2   none      4, 3, 1   loses block 1
//
// A block enters the mask with the last write that changes it. If block 1 entered with operation 1, a crash after that
// operation would show bytes of operation 3. So the first version of block 1 stays in its record, and operation 3 frees
// it. Operation 2 writes no data, but it stores the inode, so its counts change too.
//
// # Locks
//
// Queue.mu guards the entries, the pending pieces, the limit and the pause, and is never held during a wait. It comes
// after the caller's locks, and before the mutexes of the log, the mover, the stocks of space and generations.
//
// Step 4 needs the file's lock. So a caller that holds an inode's lock must not wait for a move: it calls Flush, or
// Bypass before Drain. A caller without locks calls Drain, which lets the data go to the pool.
package direct
