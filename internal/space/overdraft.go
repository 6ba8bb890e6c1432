package space

// Writers see the overdraft as a fixed number of steps, each of at least a block. So they need not know the capacity.
const (
	// RemovalSteps is how far removals may go.
	RemovalSteps = 4096
	// MoveSteps is how far moves to the pool may go, so that they leave the rest to removals.
	MoveSteps = RemovalSteps / 2
	// batchSteps is more than the moves that a session commits at once can take.
	batchSteps = 128
)

// Overdraft returns how far removals and moves may exceed a store's capacity: 1/32, and at least 16 MiB. While a snapshot
// holds a directory, even an unlink takes a new block for it. Without the overdraft, a full store would refuse rm.
func Overdraft(capacity uint64) uint64 { return max(RemovalSteps, capacity/32) }

// Headroom returns the free blocks of a store. Beyond the capacity it returns the used steps as a negative number.
func Headroom(capacity, taken uint64) int64 {
	if taken <= capacity {
		return int64(capacity - taken)
	}
	step := Overdraft(capacity) / RemovalSteps
	return -int64((taken - capacity + step - 1) / step)
}

// MovesSpent reports whether moves have used their half of the overdraft, so that the store would refuse the next batch.
func MovesSpent(capacity, taken uint64) bool {
	return capacity > 0 && Headroom(capacity, taken)+MoveSteps < batchSteps
}

// UnacknowledgedMax returns the overwrites that each writer may have in flight: 1 to 32 MiB. A snapshot can make all of
// them take new blocks. So the writers divide 1/20 of the capacity, which fits into the tenth that the disks keep free.
func UnacknowledgedMax(capacity uint64, writers int) int64 {
	return int64(min(max(capacity/20/uint64(max(1, writers)), 256), 8192))
}
