package machine

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestFeaturesNeedTheirRights runs itself again with fewer rights, as in a container.
func TestFeaturesNeedTheirRights(t *testing.T) {
	const childVariable = "DFS_TEST_FEWER_RIGHTS"
	const noMounts, noNetworks = "--bounding-set=-sys_admin", "--bounding-set=-net_admin"
	for name, c := range map[string]struct {
		feature       Feature
		limit, reason string
	}{
		"FUSE":        {FUSE, noMounts, "needs the right to mount"},
		"LoopDevices": {LoopDevices, noMounts, "needs the right to mount"},
		"Containers":  {Containers, noMounts, "needs the right to mount"},
		"Namespaces":  {Namespaces, noNetworks, "needs network namespaces"},
		"TUN":         {TUN, noNetworks, "needs network namespaces"},
		"UserMounts":  {UserMounts, "--no-new-privs", "needs mounts by users"},
	} {
		t.Run(name, func(t *testing.T) {
			Need(t, c.feature, Program("setpriv"))
			if os.Getenv(childVariable) != "" {
				return
			}
			child := exec.Command("setpriv", "--inh-caps=-all", c.limit, os.Args[0], "-test.v", "-test.run="+t.Name())
			child.Env = append(os.Environ(), childVariable+"=1")
			if out, err := child.CombinedOutput(); err != nil || !strings.Contains(string(out), LeftOutTag+c.reason) {
				t.Errorf("with %s, want the reason %q; got %v\n%s", c.limit, c.reason, err, out)
			}
		})
	}
}
