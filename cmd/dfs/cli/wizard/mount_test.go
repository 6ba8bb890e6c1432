package wizard

import (
	"slices"
	"syscall"
	"testing"

	"dfs/admin"
	"dfs/host/mountpoint"
)

func TestAMountThatGivesOnlyErrorsIsMountedAgain(t *testing.T) {
	const dir, unit = "/mnt/dfs", "dfs-mount@mnt-dfs.service"
	for name, c := range map[string]struct {
		failure  error
		cluster  *cluster
		restarts bool
	}{
		"it works":                  {cluster: new(cluster)},
		"it waits for the cluster":  {failure: syscall.EIO},
		"the cluster is there, too": {failure: syscall.EIO, cluster: new(cluster), restarts: true},
	} {
		var mount mountpoint.State
		mount.Dir, mount.Unit, mount.Mounted, mount.Failure = dir, unit, true, c.failure
		if c.cluster != nil {
			c.cluster.pool = &admin.Pool{}
		}
		w := &wizard{machine: &machine{mounts: []mountpoint.State{mount}, cluster: c.cluster}}
		w.Mount = dir
		p := new(plan)
		w.planMount(t.Context(), p)
		restarts := len(p.steps) == 1 && slices.Equal(p.steps[0].commands[0].words, []string{"systemctl", "restart", unit})
		if restarts != c.restarts || !restarts && len(p.steps) > 0 {
			t.Errorf("%s: the plan is %v", name, p.steps)
		}
	}
}
