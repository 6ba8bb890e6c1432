package gcpace

import (
	"os"
	"runtime/debug"
)

// ForShare suits a share, whose heap is small and consists of short-lived buffers. Collections are rare until the
// heap nears a soft limit. It does nothing if GOGC or GOMEMLIMIT is set.
func ForShare() {
	if os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetGCPercent(800)
		debug.SetMemoryLimit(176 << 20)
	}
}
