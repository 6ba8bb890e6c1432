// Package gcpace paces the garbage collector for a process that must stay small and allocates for every request.
//
// One GOGC value cannot serve such a process. A low value keeps a large heap near its live size, but collects a small
// heap every few hundred requests. So the percentage follows the live heap, and is recomputed after each collection.
package gcpace

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

const (
	// growthBytes is how much a small heap may grow between two collections.
	growthBytes = 24 << 20
	// nodeGrowthBytes is how much a node's heap may grow between two collections.
	nodeGrowthBytes = 96 << 20
	// percentMin is the growth of a large heap.
	percentMin = 30
	// percentMax keeps the runtime's least heap size, which is 4 MiB for each 100 percent, at growthBytes.
	percentMax = 100 * growthBytes / (4 << 20)
)

// Start paces the collector for the rest of the process's life. Call it once.
func Start() { pace(percentFor) }

// ForNode is the alternative to Start for a node. It keeps Go's pace for a small heap, but stops a heap with full
// caches from doubling. It does nothing if GOGC is set.
func ForNode() {
	if os.Getenv("GOGC") == "" {
		pace(nodePercentFor)
	}
}

func pace(percent func(liveBytes uint64) int) {
	follow(func(liveBytes uint64) { debug.SetGCPercent(percent(liveBytes)) })
}

// follow calls adjust now and after each collection.
func follow(adjust func(liveBytes uint64)) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	adjust(live[0].Value.Uint64())
	runtime.AddCleanup(new(*byte), func(struct{}) { follow(adjust) }, struct{}{}) // runs after the next collection
}

// ForBuffers is the alternative to Start for a process whose heap consists of large buffers. Such a heap has few
// pointers, so frequent collections cost little.
func ForBuffers() { debug.SetGCPercent(percentMin) }

func nodePercentFor(liveBytes uint64) int {
	return int(min(max(100*nodeGrowthBytes/max(liveBytes, 1), percentMin), 100))
}

func percentFor(liveBytes uint64) int {
	return int(min(max(100*growthBytes/max(liveBytes, 1), percentMin), percentMax))
}
