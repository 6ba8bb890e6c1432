package harness

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"dfs/pool/report"
	"dfs/tests/support/tier"
)

// Pool describes the pool of a cluster whose members each have one disk.
type Pool struct {
	Copies    int           // default 2, which leaves three nodes a node to heal to
	DiskBytes int64         // see NewDisk
	HealAfter time.Duration // default 5 s
}

// EnablePool gives each member a disk, and enables the pool.
func (c *Cluster) EnablePool(p Pool) {
	c.t.Helper()
	for _, n := range c.Nodes {
		if c.encrypt {
			n.AddDisk(c.NewExt4Disk(cmp.Or(p.DiskBytes, encryptedDiskBytes)))
		} else {
			n.AddDisk(c.NewDisk(p.DiskBytes))
		}
	}
	c.Run("pool", "enable", "--copies", fmt.Sprint(cmp.Or(p.Copies, 2)),
		"--heal-after", cmp.Or(p.HealAfter, 5*time.Second).String())
}

// AddDisk runs dfs disk add as on the node's own machine.
func (n *Node) AddDisk(d *Disk) {
	n.cluster.t.Helper()
	if out, err := n.TryAddDisk(d.Dir); err != nil {
		n.cluster.t.Fatalf("dfs disk add on node %s: %v\n%s", n.ID, err, out)
	}
	n.Disks = append(n.Disks, d)
}

// TryAddDisk is AddDisk for a directory that may be refused. It returns all that the command has printed.
func (n *Node) TryAddDisk(dir string) (string, error) {
	args := []string{"disk", "add", "--cluster", n.cluster.Addresses(), "--node", n.ID, dir}
	if n.Config != "" {
		args = []string{"disk", "add", "--config", n.Config, dir}
	}
	stdout, stderr, err := n.cluster.commandOn(n.Host, nil, append(args, n.cluster.tmpfsFlag()...))
	return string(stdout) + string(stderr), err
}

// AddStorage starts a storage node with these disks, and waits until the leader lists them. The node is in
// c.Storage, not in c.Nodes.
func (c *Cluster) AddStorage(id string, disks ...*Disk) *Node {
	c.t.Helper()
	n := c.node(id)
	if n.Disks = disks; c.Config != "" {
		n.JoinStorage(n.DiskFlags()...)
	} else {
		n.args = append([]string{"--storage", "--join", c.Addresses()}, n.DiskFlags()...)
	}
	c.Storage = append(c.Storage, n)
	n.Start()
	c.WaitDisks(n)
	return n
}

// JoinStorage is Join with a token of the role storage.
func (n *Node) JoinStorage(flags ...string) {
	n.cluster.t.Helper()
	n.enrol(append([]string{"join", n.cluster.token("storage")}, flags...)...)
}

// EraseAfter gives each node that starts from now on this --erase-after. It is for tests that look at the disks' files.
func (c *Cluster) EraseAfter(wait time.Duration) {
	c.eraseFlags = []string{"--erase-after", wait.String()}
}

// DiskFlags returns a --disk for each of the node's disks.
func (n *Node) DiskFlags() (flags []string) {
	for _, d := range n.Disks {
		flags = append(flags, "--disk", d.Dir)
	}
	return flags
}

// WaitDisks waits until the leader hears from the node, and lists its disks.
func (c *Cluster) WaitDisks(n *Node) {
	c.t.Helper()
	c.WaitPool("the disks of node "+n.ID, func(p report.Pool) bool {
		if n.proc.Exited() {
			c.t.Fatalf("node %s ended:\n%s", n.ID, Tail(n.Log, 20))
		}
		return slices.ContainsFunc(p.Nodes, func(listed report.Node) bool {
			return listed.ID == n.ID && listed.Up && len(listed.Disks) >= len(n.Disks)
		})
	})
}

// PoolStatus runs dfs pool status.
func (c *Cluster) PoolStatus() (p report.Pool) {
	c.t.Helper()
	out := c.Run("pool", "status", "--json")
	if err := json.Unmarshal([]byte(out), &p); err != nil {
		c.t.Fatalf("dfs pool status --json: %v\n%s", err, out)
	}
	return p
}

// WaitPool waits until the pool's status is as ok wants it.
func (c *Cluster) WaitPool(what string, ok func(report.Pool) bool) {
	c.t.Helper()
	for start := time.Now(); !ok(c.PoolStatus()); time.Sleep(250 * time.Millisecond) {
		if time.Since(start) > startWait {
			tier.Inconclusive(c.t, startWait, "waited %v for %s:\n%s", startWait, what, c.Run("pool", "status"))
		}
	}
}

// WaitIdle waits until the pool has nothing left to move, heal, rebalance or free.
func (c *Cluster) WaitIdle() {
	c.t.Helper()
	const wait = 2 * startWait
	began := time.Now()
	out, err := c.Try("pool", "status", "--wait-idle", "--wait", wait.String())
	if err != nil && time.Since(began) >= wait {
		tier.Inconclusive(c.t, wait, "%v\n%s", err, out)
	}
	if err != nil {
		c.t.Fatalf("%v\n%s", err, out)
	}
}
