// Package dcache tracks the names and attributes that the kernel may have cached, and invalidates them when a lock is
// revoked.
//
// # Contract
//
// The adapter brackets every request with [Registry.Begin] and [Registry.End]. It takes each cache timeout of a reply
// from [Registry.NameTimeout], [Registry.AttrTimeout] or [Registry.DirAttrTimeout], and calls [Cache.Referenced] before
// a reply names an inode. It calls [Registry.Changing] before it changes a directory, and delays a GETATTR at a
// [Registry.Gate]. [Registry.Named] and [Registry.Renamed] say where a cached name leads (lost.go). In return:
//
//   - When [Cache.DropNames] returns, the kernel uses no name of the directory without a new LOOKUP.
//   - When [Cache.DropAttr] or [Cache.DropData] returns, the kernel uses no older attributes or pages of the inode.
//   - A reply that was computed before a drop and is encoded after it gets the timeout 0.
//   - DropNames and DropAttr wait for a bounded time. DropData waits for the READs in flight on the pages.
//
// A reply that was encoded before a drop can still reach the kernel after the notification. Each kind has its guard:
//
//   - Pages: invalidate_inode_pages2_range waits for the READs in flight.
//   - Attributes of an inode that the kernel has: fuse_change_attributes ignores a reply to a request that is older than
//     the last invalidation. Replies to SETATTR and LINK are exempt from that check, so the adapter gives them timeout 0.
//   - Attributes of an inode that the kernel does not have yet: the notification fails with ENOENT, and DropAttr retries.
//   - Names: fuse_reverse_inval_entry takes the directory's lock, so it waits for a LOOKUP, CREATE or READDIR in flight.
//     fuse_dentry_revalidate holds no such lock, so DropNames waits for those replies itself.
//
// One instant has no guard. fuse_change_attributes_common marks attributes valid before it stores them, and other tasks
// read them without a lock. No notification ends the old timeout, so a timeout of 0 would not help.
//
// # A revoke of a directory
//
//	file server           Cache                                kernel
//	    |                   |<---------- LOOKUP d/a ---------------|
//	    |                   |----------- reply, valid for 1 s ---->|  the registry has d/a
//	    |-- DropNames(d) -->|                                      |
//	    |                   | 1. take d's names from the registry;   |
//	    |                   |    later replies get timeout 0       |
//	    |                   | 2. wait until each task that got a   |  fuse_dentry_revalidate
//	    |                   |    recent reply has run again        |  stores the timeout
//	    |                   | 3. wait until d has no request       |
//	    |                   | 4. ------- expire d/a -------------->|  fuse_reverse_inval_entry
//	    |<----- return -----|    (or d/a's timeout has run out)    |
//	    |                   | 5. ------- expire d/a, twice more -->|
//
// Steps 3 and 4 run on a goroutine of their own, because a request that holds the directory's lock in the kernel may be
// waiting for this very revoke. DropNames then returns when the timeouts have run out. Step 5 is for tasks that /proc
// does not show, which step 2 cannot watch.
//
// The names of a directory that has been stable for over a second have longer timeouts. DropNames does not wait for those
// to run out, but closes a gate (gate.go). The kernel also caches the listing of such a directory (listing.go).
//
// # Timeouts
//
//	name            value        what it is for                                           kernel function
//	NameTimeoutMin  250 ms       validity of a name in a directory that just came in use  fuse_change_entry_timeout
//	nameTimeoutMax  1 s          validity of a name otherwise; bounds steps 3 and 4       fuse_change_entry_timeout
//	stableTimeoutMax 10 s        validity of a name in a stable directory                 fuse_change_entry_timeout
//	gateAfter       100 ms       bounds steps 3 and 4 for such names                      may_lookup
//	listingStable   1 s          least stability of a directory with a cached listing     fuse_readdir_cached
//	ArrivalSlack    50 ms        the kernel counts a timeout from the reply's arrival     fuse_time_to_jiffies
//	arrivalWait     2 s          bounds step 2, which polls every arrivalPoll (1 ms)      fuse_dentry_revalidate
//	settle          5 ms         least time from the last LOOKUP reply to step 4          fuse_dentry_revalidate
//	idlePoll        200 µs       polling interval of step 3                               fuse_reverse_inval_entry
//	expireAgain     20, 200 ms   when step 5 runs                                         fuse_dentry_revalidate
//	retriesCounted  1000 × 1 ms  DropAttr waits for the first reply about an inode        fuse_iget
//	retriesUnsure   50 × 1 ms    the same, when there are too many inodes to count        fuse_iget
//	lostAfter       5 s          a reply of this age has arrived, or never will           request_wait_answer
//	sharedQuiet     2 s          no caching of a directory's names after a revoke
//	stalledQuiet    1 min        the same, if the revoke took over stallAfter (50 ms)
//	LossMemory      10 s         a starved task may still act on a name that it lost      filename_renameat2
//	retryQuiet      100 ms       a short READ is not refused twice within this time       fuse_read_update_size
//	retryMemory     10 s         how long a refused READ is remembered
//	queuedFor       1 s          after a pause, requests may predate the pause            fuse_dev_do_read
package dcache
