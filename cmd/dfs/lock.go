package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/internal/base/escape"
	"dfs/internal/vocab/lockstate"
)

func newLockCommand() *cobra.Command {
	group := &cobra.Command{Use: "lock", Short: "show who holds a lock and who waits for it",
		Example: "  dfs lock ls"}
	wait := leaderGroup(group)
	c := &cobra.Command{
		Use: "ls [CLUSTER]", Short: "list the holders and waiters of locks, and the most contended files",
		Long: `List the locks that a session waits for, longest wait first, and the flock and fcntl locks of
programs. Then list the files whose locks were revoked most often in the last minute.

For a waiter, FOR is how long it has waited. For a holder, it is how long a revoke has been pending.
Paths are shown where the leader knows them, and only to the role admin.`,
		Example: "  dfs lock ls 127.0.0.1:7470\n  dfs lock ls --json | jq '.locks[0].holders'",
	}
	asJSON := c.Flags().Bool("json", false, "print the lists as JSON")
	locks := func(client *admin.Client, ctx context.Context) (*admin.Locks, error) { return client.Locks(ctx, true) }
	group.AddCommand(operate(c, 0, wait, query(asJSON, locks, (*operator).printLocks)))
	return group
}

func (o *operator) printLocks(locks *admin.Locks) {
	for _, c := range locks.Awaited {
		o.printf("after a leader change, all grants wait for %v\n", c)
	}
	rows := []string{"LOCK\tROLE\tMODE\tFOR\tSESSION\tSTATE\tCLIENT"}
	for _, l := range locks.Locks {
		rows = append(rows, partyRows(lockText(l), "holder", l.Holders, l.HolderCount)...)
		rows = append(rows, partyRows(lockText(l), "waiter", l.Waiters, l.WaiterCount)...)
	}
	if len(locks.Locks) == 0 {
		o.printf("no session waits for a lock, and no program holds a file lock\n")
	} else {
		o.printTable(rows)
	}
	if locks.Truncated {
		o.printf("there are more locks than these %d\n", len(locks.Locks))
	}
	if len(locks.Contended) == 0 {
		return
	}
	rows = []string{"", "REVOKES IN THE LAST MINUTE\tFILE"}
	for _, f := range locks.Contended {
		rows = append(rows, fmt.Sprintf("%d\t%s", f.Revokes, inodeText(f.Inode, f.Path)))
	}
	o.printTable(rows)
}

func lockText(l admin.Lock) string {
	switch l.Kind {
	case lockstate.KindRename:
		return "moves of directories"
	case lockstate.KindOrphans:
		return "an orphan list"
	case lockstate.KindFile:
		return "file lock on " + inodeText(l.Inode, l.Path)
	default:
		return inodeText(l.Inode, l.Path)
	}
}

func inodeText(inode uint64, path string) string {
	if path == "" {
		return fmt.Sprintf("inode %d", inode)
	}
	return fmt.Sprintf("%s (inode %d)", escape.Name(path), inode)
}

func partyRows(lock, role string, parties []admin.LockParty, total int) (rows []string) {
	for _, p := range parties {
		mode, waiting, client := "shared", "-", escape.Name(p.Name)
		if p.Exclusive {
			mode = "exclusive"
		}
		if p.Waiting > 0 {
			waiting = p.Waiting.Round(100 * time.Millisecond).String()
		}
		if p.PID != 0 {
			client += fmt.Sprintf(", for process %d", p.PID)
		}
		state := lockstate.StateText(p.Client)
		rows = append(rows, fmt.Sprintf("%s\t%s\t%s\t%s\t%d\t%s\t%s", lock, role, mode, waiting, p.ID, state, client))
	}
	if more := total - len(parties); more > 0 {
		rows = append(rows, fmt.Sprintf("%s\t%s\t\t\t\t\tand %d more", lock, role, more))
	}
	return rows
}
