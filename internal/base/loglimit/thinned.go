package loglimit

import (
	"log/slog"
	"math/bits"
)

// Thinned returns level for the failures number 0, 1, 2, 4, 8 and so on of a retry loop, and Debug for the others. A
// night without a link then takes some fifteen lines.
func Thinned(level slog.Level, failures int) slog.Level {
	if bits.OnesCount(uint(failures)) > 1 {
		return slog.LevelDebug
	}
	return level
}
