// Package gcpace paces the garbage collector for a process that must stay small and allocates for every request.
//
// One GOGC value cannot serve such a process. A low value keeps a large heap near its live size, but collects a small
// heap every few hundred requests. So the percentage follows the live heap, and is recomputed after each collection.
package gcpace

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

const (
	// growthBytes is how much a small heap may grow between two collections.
	growthBytes = 24 << 20
	// percentMin is the growth of a large heap.
	percentMin = 30
	// percentMax keeps the runtime's least heap size, which is 4 MiB for each 100 percent, at growthBytes.
	percentMax = 100 * growthBytes / (4 << 20)
)

// Start paces the collector for the rest of the process's life. Call it once.
func Start() {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	debug.SetGCPercent(percentFor(live[0].Value.Uint64()))
	runtime.AddCleanup(new(*byte), func(struct{}) { Start() }, struct{}{}) // runs after the next collection
}

// ForBuffers is the alternative to Start for a process whose heap consists of large buffers. Such a heap has few
// pointers, so frequent collections cost little.
func ForBuffers() { debug.SetGCPercent(percentMin) }

func percentFor(liveBytes uint64) int {
	return int(min(max(100*growthBytes/max(liveBytes, 1), percentMin), percentMax))
}
