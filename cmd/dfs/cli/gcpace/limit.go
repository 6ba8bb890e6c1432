package gcpace

import (
	"os"
	"runtime/debug"
)

// overheadBytes is about what the runtime needs beside a small heap.
const overheadBytes = 16 << 20

// Limit adds a soft limit to Start's pace. Near it, the runtime collects sooner and returns free memory at once.
// The limit rises with a live heap that does not fit, because the collector would otherwise run without a pause.
// Limit does nothing if GOMEMLIMIT is set.
func Limit(bytes uint64) {
	if os.Getenv("GOMEMLIMIT") == "" {
		follow(func(liveBytes uint64) { debug.SetMemoryLimit(int64(max(bytes, liveBytes+liveBytes/4+overheadBytes))) })
	}
}
