// Package hanging has a test that waits for a child process, for the test of an interrupt.
package hanging

import (
	"os/exec"
	"testing"
)

func TestHangs(t *testing.T) {
	t.Error(exec.Command("sh", "-c", `touch "$TMPDIR/started"; exec sleep 600`).Run())
}
