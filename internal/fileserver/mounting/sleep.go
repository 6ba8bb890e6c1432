package mounting

import (
	"context"
	"log/slog"
	"strconv"

	"dfs/fuse"
	"dfs/internal/fileserver/logind"
)

// watchSleeps prepares the mount for each sleep of the machine, until the mount ends.
func watchSleeps(kernel *fuse.Mount, log *slog.Logger) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	reason := "Flush the mount at " + strconv.Quote(kernel.Dir()) // D-Bus takes only valid UTF-8
	go logind.Watch(ctx, reason, kernel.PrepareForSleep, log)
	<-kernel.Done()
}
