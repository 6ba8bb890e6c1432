package doctor

import (
	"fmt"

	"dfs/host/mountpoint"
	"dfs/internal/base/advice"
	"dfs/internal/base/escape"
)

// checkMount names the most urgent trouble of a mount point.
func checkMount(c check, s mountpoint.State) {
	dir, unit := escape.ShellWord(s.Dir), escape.ShellWord(s.Unit)
	dead := "the mount at " + dir + " is dead: its process has ended"
	stray := fmt.Sprintf("the directory %s has stray files on this machine's disk, such as %q", dir, s.Stray)
	switch {
	case s.Dead && s.Unit == "":
		c.add(Warning, dead, "run dfs umount "+dir+", and mount again")
	case s.Dead:
		c.add(Problem, dead, "systemctl restart "+unit)
	case s.Failure != nil:
		again := "run systemctl restart " + unit
		if s.Unit == "" {
			again = "run dfs umount --force " + dir + ", and mount again"
		}
		c.add(Problem, fmt.Sprintf("the mount at %s does not work: %v", dir, s.Failure), "if dfs status finds the cluster, "+again)
	case s.Stray != "" && s.Mounted:
		c.add(Warning, stray+"; the mount hides them, and the next one will fail",
			"systemctl stop "+unit+" && "+advice.MoveAside(s.Dir)+" && systemctl start "+unit)
	case s.Stray != "":
		c.add(Problem, stray+", so it cannot be mounted", advice.MoveAside(s.Dir)+" && systemctl restart "+unit)
	case !s.Mounted && !s.OnDemand:
		c.add(Problem, dir+" is not mounted", "run systemctl start "+unit+"; if that fails, read journalctl -u "+unit)
	case s.Writable && !s.ByUsers:
		c.add(Warning, "without its mount, programs can write into "+dir+" on this machine's disk",
			"run dfs protect-mount-points as root")
	case s.Mounted:
		c.ok("%s is mounted", dir)
	}
}
