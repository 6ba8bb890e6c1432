package main

import (
	"cmp"
	cryptorand "crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"dfs/admin"
	"dfs/bench/lab"
)

const (
	agedSnapshots = 60
	agedEdits     = 200 // files between two snapshots
	agedNodeBytes = 2 * gibi
)

// agedTree lies in an account's home, where the file manager can search it.
var agedTree = "/home/" + accountName(0) + "/tree"

// agedFileBytes makes half of the files fit in their inodes. A hundredth are pooled, and the rest have blocks in the store.
func agedFileBytes(number int) int {
	switch {
	case number%100 == 0:
		return 128 << 10
	case number%2 == 0:
		return 4 << 10
	}
	return 2 << 10
}

// agedCluster has TLS, parity, and nodes with limited memory. Its first mount works, and its second is the bystander's.
type agedCluster struct {
	dfsSystem
	files  int
	tree   source
	random *rand.Rand
	memory []lab.MemoryGroup // by node
	share  *household
}

// start must be followed by stop, whatever it returns.
func (a *agedCluster) start() error {
	a.share = &household{shareFarm: newShareFarm(a.c, fmt.Sprint("aged", a.files)), password: cryptorand.Text()}
	if err := os.MkdirAll(a.share.dir, 0o755); err != nil {
		return err
	}
	if err := a.dfsSystem.start(a.share.dir); err != nil {
		return err
	}
	for i, node := range a.farm.nodes {
		group, err := lab.NewMemoryGroup(nodeID(i), agedNodeBytes)
		if err != nil {
			return err
		}
		a.memory = append(a.memory, group)
		if err := group.Add(node.Process.Pid); err != nil {
			return err
		}
	}
	root, err := a.mount(0)
	_, secondErr := a.mount(1)
	a.tree = source{farm: a.farm, root: filepath.Join(root, agedTree)}
	return cmp.Or(err, secondErr, a.share.addAccount(0), a.share.logIn("share", "--role", "share"))
}

func (a *agedCluster) stop() (err error) {
	if a.farm != nil {
		err = a.dfsSystem.stop()
	}
	err = cmp.Or(err, a.share.close())
	for _, group := range a.memory {
		err = cmp.Or(err, group.Remove())
	}
	return err
}

func nodeID(i int) string { return fmt.Sprint("n", i) }

func (a *agedCluster) run(args ...string) error {
	_, err := a.farm.command(nodeID(0), args...)
	return err
}

func (a *agedCluster) path(mount int, name string) string {
	return filepath.Join(a.farm.mounts[mount].dir, name)
}

// fill makes the tree, the bystander's folder, and a folder with one file.
func (a *agedCluster) fill() error {
	for _, dir := range []string{"bystander", "small"} {
		if err := os.Mkdir(a.path(0, dir), 0o755); err != nil {
			return err
		}
	}
	if err := os.WriteFile(a.path(0, "small/file"), make([]byte, 16<<10), 0o644); err != nil {
		return err
	}
	return a.edit(a.files)
}

// edit rewrites so many files, all over the tree.
func (a *agedCluster) edit(files int) error {
	return a.tree.writeSized(a.random.Perm(a.files)[:min(files, a.files)], agedFileBytes)
}

func (a *agedCluster) age() error {
	for night := range agedSnapshots {
		if err := cmp.Or(a.run("snapshot", "create", fmt.Sprint("night", night)), a.edit(agedEdits)); err != nil {
			return err
		}
	}
	return a.awaitIdle()
}

func (a *agedCluster) awaitIdle() error {
	return a.run("pool", "status", "--wait-idle", "--wait", "10m")
}

// nodes returns the members, by id.
func (a *agedCluster) nodes() ([]admin.Node, error) {
	out, err := a.farm.command(nodeID(0), "status", "--json") // it fails while a node is missing
	var status admin.Status
	if decodeErr := json.Unmarshal(out, &status); decodeErr != nil {
		return nil, cmp.Or(err, decodeErr)
	}
	slices.SortFunc(status.Nodes, func(x, y admin.Node) int { return cmp.Compare(x.ID, y.ID) })
	return status.Nodes, nil
}

// stopFollower returns the number of the node that it has stopped.
func (a *agedCluster) stopFollower() (int, error) {
	nodes, err := a.nodes()
	i := slices.IndexFunc(nodes, func(n admin.Node) bool { return n.Role == "follower" })
	if i < 0 {
		return 0, cmp.Or(err, errors.New("the cluster has no follower"))
	}
	node := a.farm.nodes[i]
	if err := node.Process.Signal(syscall.SIGTERM); err != nil {
		return 0, err
	}
	return i, node.Wait()
}

// restart starts a stopped node, and waits until it has applied all that the others had applied before.
func (a *agedCluster) restart(i int, applied uint64) error {
	node, err := a.farm.spawn(nodeID(i)+".log", a.c.dfs, "server", "--config", a.farm.configOf(nodeID(i)))
	if err != nil {
		return err
	}
	a.farm.nodes[i] = node
	if err := a.memory[i].Add(node.Process.Pid); err != nil {
		return err
	}
	return awaitWithin(agedJobWait, agedPoll, func() error {
		nodes, err := a.nodes()
		if len(nodes) == farmNodes && nodes[i].State == admin.StateUp && nodes[i].Applied >= applied {
			return nil
		}
		return cmp.Or(err, fmt.Errorf("node %s has not caught up", nodeID(i)))
	})
}
