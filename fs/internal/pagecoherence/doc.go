// Package pagecoherence tracks what the kernel may have cached of a file, and takes it back when the file's lock is
// revoked. It knows pages, attributes and lock modes, but no inode content and no cluster.
//
// # Contract
//
//   - The kernel holds up-to-date pages, attributes or names of a file only while the file server holds the file's lock.
//   - The kernel does not report when a mapped page turns dirty. So pages that can turn dirty are filled under the
//     Exclusive lock only, and a downgrade to Shared invalidates them.
//   - An invalidation never waits for a request that waits for the revoke. The request is either admitted under the old
//     lock (gate.go), or its pages are left out because they are not up to date (invalidate.go).
//   - A page is never filled with bytes older than a write that the kernel had sent (fills.go).
//   - A read or a seek never ends before data whose write has returned on another mount (attrs.go).
//   - The kernel never zeroes or cuts a file's pages by an old size (size.go), not even for a late reply (receipts.go).
//   - The zeros that the kernel puts before a write beyond its size never replace another mount's bytes (gaps.go).
//   - A large file keeps its pages across this mount's own writes (ownwrites.go).
//
// A File is safe for concurrent use. Its mutexes are leaves of the file server's lock order: none is held during a call
// to the kernel or a wait for the cluster. The exception is that of DelayReplies, which covers notifications that wait
// for no request.
//
// # A revoke
//
//	clerk             file server       File                           kernel
//	  │ PrepareRevoke     │               │                              │
//	  ├──────────────────►├─ BeginRevoke ►│ open the gate                │
//	  │                   ├─ Invalidate ─►├─ invalidate pages, names ───►│
//	  │                   │◄──────────────┼──── READ, write-back ────────┤ admitted, ranges noted
//	  │ Revoke (no pins)  │               │                              │
//	  ├──────────────────►├─ Drain ──────►├─ invalidate noted ranges ───►│
//	  │                   │               │ close the gate, wait for the │
//	  │                   │               │ admitted and their replies,  │
//	  │                   │               │ repeat until quiet           │
//	  │                   │ flush the log │                              │
//	  │                   ├─ EndRevoke ──►├─ invalidate attributes ─────►│
//	  │◄── release ───────┤               │                              │
//
// # Timeouts
//
//	name          value   purpose                                             kernel function
//	fillGrace     0.4 ms  lets a task use the page that it just asked for     filemap_fault, filemap_read
//	fillRecent    100 ms  longest assumed delay of a buffered WRITE           fuse_perform_write
//	LockedWait    20 ms   bounds a wait for a page that the caller may lock   invalidate_inode_pages2_range
//	replyWait     1 s     bounds a revoke's wait for a task to apply a reply  fuse_do_setattr
//	                      or to send a write whose gap it has zeroed          fuse_perform_write
//	sharingQuiet  5 s     a file stays in direct I/O after a hand-over        fuse_open (FOPEN_DIRECT_IO)
package pagecoherence
