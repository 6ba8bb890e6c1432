// Package testcluster builds a cluster of real dfs processes for a test. The test names what it needs in Options, and
// the cluster ends with the test. The package's TestMain must call harness.Main, or one of its variants.
//
// Subtests can share a cluster. The methods that take a testing.TB report to that test. Those of harness.Cluster
// report to the test that has called Start.
package testcluster

import (
	"cmp"
	"strconv"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// Options says how a cluster differs from the README's, which has three nodes with TLS, and a pool with parity 1 on
// one disk of each node.
type Options struct {
	Nodes     int
	NodeFlags []string        // for every dfs server
	Plain     bool            // no TLS
	Encrypted bool            // stores and pool disks are on encrypted ext4
	Hosts     bool            // each node and each mount has a host of its own on Cluster.Network
	Release   harness.Release // whose binary runs the nodes, mounts and commands, in place of this tree's

	NoPool    bool
	Copies    int           // in place of parity
	Parity    int           // default 1
	DiskBytes int64         // of each pool disk; see harness.Cluster.NewDisk
	HealAfter time.Duration // default 5 s

	Mounts     int
	MountFlags []string
	Accounts   []string // their names; each has the password Password

	// Prepare is called before the nodes start, for example to put their stores on small disks.
	Prepare func(*harness.Cluster)
}

// Password is that of the accounts in Options.Accounts.
const Password = "correct horse"

// encryptedDiskBytes is the default size of an encrypted pool disk. Its image is sparse.
const encryptedDiskBytes = 2 << 30

// Cluster is a running cluster, with what its Options have asked for.
type Cluster struct {
	*harness.Cluster
	Network *harness.Network // nil without Options.Hosts
	Mounts  []*harness.Mount

	binary string
}

// Start builds a cluster, and returns when all its nodes are ready.
func Start(t testing.TB, opt Options) *Cluster {
	t.Helper()
	if opt.Plain && opt.Encrypted {
		t.Fatal("a plain cluster cannot be encrypted")
	}
	c := &Cluster{binary: harness.Binary(t)}
	if opt.Release.Commit != "" {
		c.binary = opt.Release.Binary(t)
	}
	if opt.Hosts {
		c.Network = harness.NewNetwork(t, tier.Seed(t))
	}
	prepare := func(unstarted *harness.Cluster) {
		unstarted.UseBinary(c.binary)
		if opt.Prepare != nil {
			opt.Prepare(unstarted)
		}
	}
	c.Cluster = harness.Start(t, harness.Options{
		Nodes: opt.Nodes, Args: opt.NodeFlags, TLS: !opt.Plain, Encrypt: opt.Encrypted, Network: c.Network, Prepare: prepare,
	})
	c.WaitReady()
	if !opt.NoPool {
		c.enablePool(opt)
	}
	for _, name := range opt.Accounts {
		c.AddUser(t, name, Password)
	}
	for range opt.Mounts {
		c.Mounts = append(c.Mounts, c.Mount(opt.MountFlags...))
	}
	return c
}

func (c *Cluster) enablePool(opt Options) {
	for _, n := range c.Nodes {
		if opt.Encrypted {
			n.AddDisk(c.NewExt4Disk(cmp.Or(opt.DiskBytes, encryptedDiskBytes)))
		} else {
			n.AddDisk(c.NewDisk(opt.DiskBytes))
		}
	}
	redundancy := "--parity=" + strconv.Itoa(cmp.Or(opt.Parity, 1))
	if opt.Copies > 0 {
		redundancy = "--copies=" + strconv.Itoa(opt.Copies)
	}
	c.Run("pool", "enable", redundancy, "--heal-after", cmp.Or(opt.HealAfter, 5*time.Second).String())
}

// UseBinary is that of harness.Cluster, and also applies to Paste and Serve.
func (c *Cluster) UseBinary(path string) {
	c.binary = path
	c.Cluster.UseBinary(path)
}

// Cut loses all packets between two hosts, until Network.Heal.
func (c *Cluster) Cut(a, b *harness.Host) { c.Network.Cut([]*harness.Host{a}, []*harness.Host{b}) }
