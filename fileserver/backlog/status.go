package backlog

// Wait says what keeps data from moving to the pool, or out of mostly unused slots.
type Wait string

// The reasons to wait. A failed round has its error as the reason.
const (
	WaitNone      Wait = "" // the data is moving, or there is none
	WaitBusyFiles Wait = "the files are still being written"
	WaitAbsent    Wait = "an absent mount has locked the files"
	WaitPoolFull  Wait = "the pool is full"
	WaitPoolDown  Wait = "too few nodes with working disks are up"
	WaitStoreHeld Wait = "snapshots hold the store, which is full" // moves have used their half of the overdraft
)

// Status is the work of the leader's mover.
type Status struct {
	// Bytes are about to leave the store, or would if nothing blocked them. Overwrites that may stay do not count,
	// nor do the files that an absent mount has locked.
	Bytes uint64
	// Known is false before this leader's first scan, and if Bytes is 0 although the store has grown since the last.
	Known bool
	Wait  Wait
}
