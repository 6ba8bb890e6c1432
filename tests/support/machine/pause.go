package machine

import (
	"fmt"
	"os/exec"
	"time"
)

// PauseProcess stops this process for a little longer than d, and then lets its overdue timers fire. A test that calls it
// must not run in parallel with others.
func PauseProcess(d time.Duration) error {
	script := fmt.Sprintf("kill -STOP $PPID; sleep %.1f; kill -CONT $PPID; sleep 0.1", d.Seconds()+0.5)
	return exec.Command("sh", "-c", script).Run()
}
