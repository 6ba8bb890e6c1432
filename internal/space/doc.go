// Package space holds the rules of free space: what df shows, which writes are admitted, and what status reports. Its
// functions are pure. Callers gather the figures, in blocks of file data unless a type says bytes, and act on the result.
//
// # Where data lies
//
// The store holds names and small files (below 64 KiB). If the cluster has a pool, large files move there. They may stay
// in the store up to its limit, so that they can be written while the pool is down or full.
//
//	                   0                limit: 80%          capacity     + 1/32
//	writes ──► store   │ used │▒▒▒▒▒▒▒▒▒▒▒▒▒│ small files only │ overdraft │
//	             ▼ large files move                                 ▒ is avail in df
//	           pool    │ used │ fallocate's zeros │▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒│
//
// Held blocks are those that only snapshots still contain. They count as used until those snapshots are removed.
//
// # What df shows
//
// Without a pool, size is the capacity, and avail is the store's free space. With a pool:
//
//	used  = the store's use + the pool's use + fallocate's zeros
//	size  = the store's capacity + the pool's size; a pool that is down counts only with its use and its zeros
//	avail = the store's room below its limit + the pool's size - its use - fallocate's zeros, and at least 0
//
// fallocate may overbook the pool, because it can take all of avail. So may the loss of a disk. The zeros for which the
// pool has no room (Pool.Owed) then count against the store's room. With a pool of 8,000 GB that holds 1,000, zeros of
// 7,100 GB take 100 GB of the store's part of avail. If they exceed the store's free space too, size rises to used.
//
// On one box, the capacity is at most what the standby's disk can hold. That disk's free space can go to the pool or to
// the standby, so avail counts it only once (Pool.Shared).
//
// While the pool is down, avail is only the store's room below its limit. If the store has no more than 4 MiB free,
// avail is 0, because large files pass through the store, and keep their pointers to the pool there.
//
// # The fate of a write
//
//  1. New data of a large file, or a whole fallocate, succeeds if it fits into avail. Otherwise it fails with ENOSPC
//     after Decision.Patience. Above the store's limit a write is slow: it waits for the writer's earlier data to move.
//  2. A name or a small file succeeds while the store is below its capacity, whatever avail is.
//  3. The first write to fallocate's zeros needs no avail. It succeeds if the store is below its limit, or else slowly
//     if the pool is up, and its size exceeds its use.
//  4. An overwrite of data in the pool counts as new data. An overwrite of data in the store needs no room, unless a
//     snapshot exists; then rule 2 holds. Removals and moves may use the overdraft, so they work in a full store.
//
// # What status says
//
// A cluster is full if avail is below 4 MiB. Status then names the cause: the store, the pool, or a pool that is down.
// Otherwise it warns of a store that is filling: 85% used. Of the pool it gives one of two warnings. The pool "takes no
// data" if it is down, or if its use and the zeros fill it. Otherwise it is filling if they take 85%.
//
// Status names snapshots if they hold over 1% of the store or the pool, and more than is left there:
//
//   - In the pool, that applies only from 85% on. What is left is the size, less the use and the zeros.
//   - In the store, that applies at any use. What is left is the room below the limit.
//   - If there is no pool, or files alone take 75% of the store, the rule for the pool holds for the store instead.
//
// # A store of 200 GB and a pool of 8,000 GB
//
// All figures are in GB. "held" is a part of "used". The writes are those of rules 1 to 3.
//
//	store     | pool                 | df              | write                | status
//	used held | is   used held zeros | size used avail | large  small  first  |
//	----------+----------------------+-----------------+----------------------+-------------------------------
//	  50    0 | none    0    0     0 |  200   50   150 | ok     ok     -      | -
//	 180    0 | none    0    0     0 |  200  180    20 | ok     ok     -      | store filling
//	 200    0 | none    0    0     0 |  200  200     0 | ENOSPC ENOSPC -      | full: store
//	  20    0 | up   1000    0     0 | 8200 1020  7140 | ok     ok     -      | -
//	  20    0 | up   7000    0     0 | 8200 7020  1140 | ok     ok     -      | pool filling
//	 100    0 | up   8000    0     0 | 8200 8100    60 | ok     ok     -      | pool takes no data
//	 160    0 | up   8000    0     0 | 8200 8160     0 | ENOSPC ok     -      | full: pool
//	 180    0 | up   4000    0     0 | 8200 4180  4000 | slow   ok     -      | store filling
//	 200    0 | up   4000    0     0 | 8200 4200     0 | ENOSPC ENOSPC -      | full: store
//	  20    0 | down 4000    0     0 | 4200 4020   140 | ok     ok     -      | pool takes no data
//	 160    0 | down 4000    0  1000 | 5200 5160     0 | ENOSPC ok     ENOSPC | full: pool down
//	  20    0 | up   1000    0  5000 | 8200 6020  2140 | ok     ok     ok     | -
//	  20    0 | up   1000    0  7100 | 8200 8120    40 | ok     ok     ok     | pool takes no data
//	 160    0 | up   5000    0  3000 | 8200 8160     0 | ENOSPC ok     slow   | full: pool
//	 120  100 | up   4000    0     0 | 8200 4120  4040 | ok     ok     -      | snapshots in store
//	  20    0 | up   7200 2000     0 | 8200 7220   940 | ok     ok     -      | pool filling, snapshots in pool
//	 200  180 | up   4000    0     0 | 8200 4200     0 | ENOSPC ENOSPC -      | full: store, snapshots in store
//
// Below the store's limit a move leaves avail unchanged, so nobody needs to know how much data waits for one. These
// rules are advice to the writers. The hard limits are the store's reservations and the pool's slot grants. The two
// sizes come from the nodes' disks: see FileSystem, CapacityReview and PoolDiskRoom.
package space
