package systemd

import (
	"context"
	"os/exec"
	"time"
)

// stateWait bounds the question for systemd's state.
const stateWait = 5 * time.Second

// IsShuttingDown reports whether systemd is shutting this machine down.
func IsShuttingDown(ctx context.Context) bool {
	if !booted() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, stateWait)
	defer cancel()
	state, _ := exec.CommandContext(ctx, "systemctl", "is-system-running").Output() // it fails in any state but one
	return string(state) == "stopping\n"
}
