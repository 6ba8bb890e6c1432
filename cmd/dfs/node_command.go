package main

import (
	"context"
	stderrors "errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/host/setup"
	"dfs/internal/base/parse"
)

func newNodeCommand() *cobra.Command {
	c := &cobra.Command{Use: "node", Short: "list, add, replace, move, remove, recover and adopt nodes",
		Example: "  dfs node ls 127.0.0.1:7470\n  dfs node replace c d 127.0.0.1:7480"}
	wait := leaderGroup(c)
	c.AddCommand(
		operate(&cobra.Command{Use: "ls [CLUSTER]", Short: "list the nodes", Example: "  dfs node ls 127.0.0.1:7470"}, 0, wait, listNodes),
		operate(&cobra.Command{Use: "add [CLUSTER] ID ADDRESS", Short: "add a node that was started with dfs server --join",
			Long: `Add a node. The node copies all data and then becomes a voter. The command shows the progress.
To grow one node to three, add two nodes, one after the other.

A node that dfs join has made does all this by itself; for such a node, this command only shows the progress.`,
			Example: "  dfs server --id d --listen 127.0.0.1:7480 --data /srv/d --join 127.0.0.1:7470 &\n  dfs node add d 127.0.0.1:7480",
		}, 2, wait, addNode),
		operate(&cobra.Command{Use: "replace [CLUSTER] OLD NEW ADDRESS", Short: "replace a lost node with a new, empty one",
			Long: `Add the node NEW, started on an empty data directory with dfs server --join, wait until it has caught up
and votes, then remove OLD.

After a change of disks NEW may have the address of OLD, and its id, too. OLD is then removed first.

With TLS, dfs join --replace does all this, on a reinstalled machine and after a change of disks.`,
			Example: "  dfs server --id d --listen 127.0.0.1:7480 --data /srv/d --join 127.0.0.1:7470 &\n  dfs node replace c d 127.0.0.1:7480",
		}, 3, wait, replaceNode),
		operate(&cobra.Command{Use: "move [CLUSTER]", Short: "record the new addresses of nodes that have moved",
			Long: `Record new addresses. First correct listen and advertise in each moved node's dfs.yaml or flags, and restart
that node. Then give this command the new addresses.

One node may have moved, or all at once. A majority must run. Every node keeps its data.`,
			Example: "  dfs node move 10.1.0.1,10.1.0.2,10.1.0.3",
		}, 0, wait, moveNodes),
		newRemoveCommand(wait), newStepDownCommand(wait), newRecoverCommand(), newAdoptCommand())
	return c
}

func listNodes(ctx context.Context, o *operator) error {
	s, err := o.client.StatusWithLeader(ctx)
	if err != nil {
		return err
	}
	rows := []string{"NODE\tADDRESS\tVOTES\tROLE\tAPPLIED"}
	for _, n := range s.Nodes {
		votes := "yes"
		if !n.Voter {
			votes = "no (copying)"
		}
		rows = append(rows, fmt.Sprintf("%s\t%s\t%s\t%s\t%d", n.ID, n.Address, votes, roleText(n), n.Applied))
	}
	pooled, err := o.poolNodes(ctx, s)
	for _, n := range pooled {
		if n.Storage && n.Up {
			rows = append(rows, n.ID+"\t"+n.Address+"\tno\tstorage\t-")
		} else if n.Storage {
			rows = append(rows, n.ID+"\t"+n.Address+"\tno\tstorage (offline)\t-")
		}
	}
	o.printTable(rows)
	return err
}

func addNode(ctx context.Context, o *operator) error {
	addr, err := parse.Address(o.operands[1])
	if err != nil {
		return usageError{err}
	}
	return o.client.AddNode(ctx, o.operands[0], addr, o.showEvent)
}

func replaceNode(ctx context.Context, o *operator) error {
	addr, err := parse.Address(o.operands[2])
	if err != nil {
		return usageError{err}
	}
	err = o.client.ReplaceNode(ctx, o.operands[0], o.operands[1], addr, o.showEvent)
	if stderrors.Is(err, admin.ErrReplacesItself) {
		return usageError{err}
	}
	return err
}

func moveNodes(ctx context.Context, o *operator) error {
	if err := setup.Introduce(ctx, o.target); err != nil {
		return err
	}
	moved, err := o.client.MoveNodes(ctx, o.showEvent)
	if err == nil && moved == 0 {
		o.printf("every node answers at its recorded address\n")
	}
	return err
}

func newRemoveCommand(wait *time.Duration) *cobra.Command {
	var force, noScrub bool
	c := &cobra.Command{Use: "remove [CLUSTER] ID", Short: "remove a node from the cluster",
		Long: `Remove a member or a storage node. If the node runs, its pool disks are drained first. A store or a pool that
would be left without a spare copy is scrubbed first. Both may take hours.`,
		Example: "  dfs node remove c\n  dfs node remove --force c    # two are left"}
	c.Flags().BoolVar(&force, "force", false, "remove the node even if fewer than three voters remain, or if it is down and the pool cannot heal")
	c.Flags().BoolVar(&noScrub, "no-scrub", false, "do not check the copies that remain, although the node may have the last good one")
	return operate(c, 1, wait, func(ctx context.Context, o *operator) error {
		if noScrub {
			return o.client.RemoveNodeWithoutScrub(ctx, o.operands[0], force, o.showEvent)
		}
		return o.client.RemoveNodeWithProgress(ctx, o.operands[0], force, o.showEvent)
	})
}

func (o *operator) showEvent(e admin.Event) {
	switch e.Step {
	case admin.StepWaiting:
		if e.Err == nil {
			o.progress.show("waiting for a node at %s", e.Address)
		} else {
			o.progress.show("waiting for node %s at %s: %v", e.Node, e.Address, e.Err)
		}
	case admin.StepCopying:
		o.progress.show("node %s copies from %s: %d chunks, %s",
			e.Node, e.CatchUp.Source, e.CatchUp.ChunksDone, parse.SizeText(e.CatchUp.Bytes))
	case admin.StepApplying:
		o.progress.show("node %s has applied %d of %d entries", e.Node, e.Applied, e.Target)
	case admin.StepCaughtUp:
		copied := "" // a node that finds all of the data in the log copies no chunks
		if e.CatchUp.Bytes > 0 {
			copied = fmt.Sprintf("%d chunks, %s copied, ", e.CatchUp.ChunksDone, parse.SizeText(e.CatchUp.Bytes))
		}
		o.printf("node %s has caught up: %sentry %d applied\n", e.Node, copied, e.Applied)
	case admin.StepPromoted:
		o.printf("node %s votes\n", e.Node)
	case admin.StepRemoved:
		if o.usesTLS() {
			o.printf("node %s is removed, and its certificates are revoked: stop it; %s\n", e.Node, rotateAdvice)
		} else {
			o.printf("node %s is removed: stop it, or add it again as it is (dfs node add)\n", e.Node)
		}
	case admin.StepVacated:
		o.printf("the lost node %s is removed\n", e.Node)
		if o.usesTLS() {
			o.printf("if its old disk held the configuration, that disk has the CA's key: run dfs cert rotate-ca, " +
				"or wipe the disk once the cluster is healthy\n")
		}
	case admin.StepDraining:
		what, obstacle := "the disk", ""
		if e.Node != "" {
			what = "the disks of node " + e.Node
		}
		if e.Err != nil {
			obstacle = ", but " + e.Err.Error()
		}
		o.progress.show("draining %s: %s left%s", what, parse.SizeText(e.LeftBytes), obstacle)
	case admin.StepScrubbing:
		o.progress.show("scrubbing node %s, which will have the only copy of some data (--no-scrub skips this)", e.Node)
	case admin.StepLeftPool:
		o.printf("node %s is removed from the pool: stop it if it still runs\n", e.Node)
	case admin.StepDisksKept:
		o.printf("the pool still lists the disks of node %s: move them to another box and run dfs disk add there, "+
			"or give them up with dfs node remove %[1]s\n", e.Node)
	case admin.StepMoved:
		o.printf("node %s is now at %s\n", e.Node, e.Address)
	case admin.StepSkipped:
		o.printf("node %s does not answer and keeps the address %s; if it has moved, repeat the command when it runs\n", e.Node, e.Address)
	}
}
