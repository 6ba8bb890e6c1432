package disk

import (
	"syscall"
	"testing"
)

func TestFailureIsExplainedOnce(t *testing.T) {
	d := &Disk{path: "/srv/a"}
	const want = "the pool disk /srv/a has failed: input/output error; see dmesg, and after a repair run: dfs disk add /srv/a"
	if got := explain(d.path, d.fail(syscall.EIO)).Error(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
