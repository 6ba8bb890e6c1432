package gcpace

import (
	"os"
	"runtime/debug"
)

const shareLimitBytes = 176 << 20

// ForShare suits a share, whose heap is small and consists of short-lived buffers. Collections are rare until the
// heap nears a soft limit. It does nothing if GOGC or GOMEMLIMIT is set.
func ForShare() {
	if os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetGCPercent(800)
		follow(limitShare)
	}
}

func limitShare(liveBytes uint64) { debug.SetMemoryLimit(int64(shareLimitFor(liveBytes))) }

// shareLimitFor stays above the live heap, because the collector would otherwise run without a pause. It stays close
// to a heap that fits into shareLimitBytes, which the windows of 50 SSH clients nearly fill.
func shareLimitFor(liveBytes uint64) uint64 {
	excess := liveBytes - min(liveBytes, shareLimitBytes)
	return max(shareLimitBytes, liveBytes+growthBytes+excess/2)
}
