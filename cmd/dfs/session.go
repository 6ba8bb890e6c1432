package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/vocab/lockstate"
)

func newSessionCommand() *cobra.Command {
	c := &cobra.Command{Use: "session", Short: "list and evict the sessions of mounts",
		Example: "  dfs session ls\n  dfs session evict 7"}
	wait := leaderGroup(c)
	c.AddCommand(newSessionListCommand(wait), newSessionEvictCommand(wait))
	return c
}

func newSessionListCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{
		Use: "ls [CLUSTER]", Short: "list the sessions",
		Long: `List the sessions: one for each mount, and one for each node that serves thin clients.

LEASE is the time left and the full length. DIRTY is the data that is not durable yet, as of the
session's last report. A dash means that the session has reported nothing yet.

An absent session belongs to a mount that sleeps, is cut off or has crashed. It keeps its locks until
another session needs one.`,
		Example: "  dfs session ls 127.0.0.1:7470\n  dfs session ls --json | jq '.[] | select(.state != \"active\")'",
	}
	asJSON := c.Flags().Bool("json", false, "print the list as JSON")
	return operate(c, 0, wait, query(asJSON, (*admin.Client).Sessions, (*operator).printSessions))
}

func (o *operator) printSessions(list []admin.Session) {
	table("SESSION\tHOST\tMOUNT POINT\tPID\tVERSION\tSTATE\tLEASE\tLOCKS\tDIRTY", sessionRow)(o, list)
	if slices.ContainsFunc(list, func(s admin.Session) bool { return s.State == lockstate.Absent }) {
		o.notice(absenceAdvice)
	}
}

func sessionRow(s admin.Session) string {
	host, dir, pid, dirty := "-", "("+s.Name+")", "-", "-"
	if s.MountPoint != "" {
		host, dir, pid = cmp.Or(s.Host, "-"), s.MountPoint, strconv.Itoa(s.PID)
	}
	if s.Usage != nil {
		dirty = parse.SizeText(s.Usage.DirtyBytes)
	}
	lease := fmt.Sprintf("%v of %v", s.LeaseLeft.Round(time.Second), s.Lease)
	if s.State == lockstate.Absent {
		lease = fmt.Sprintf("expired %v ago", s.AbsentFor.Round(time.Second))
	}
	return fmt.Sprintf("%d\t%s\t%s\t%s\t%s\t%s\t%s\t%d\t%s", s.ID, escape.Name(host), escape.Name(dir), pid,
		escape.Name(cmp.Or(s.Version, "-")), s.State, lease, s.Locks, dirty)
}

func newSessionEvictCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{
		Use: "evict [CLUSTER] SESSION", Short: "end a session and free its locks",
		Long: `End a session. The leader stops renewing its lease, waits until the lease has expired, and then
fences the session and frees its locks. The wait cannot be skipped: until the lease expires, the
mount may still serve reads from its caches. An absent session ends at once.

The mount loses its flock and fcntl locks, and the changes that it has not flushed by then. Programs
with such changes get EIO. A mount that still runs opens a new session, and a full mount saves those
files in /dfs-rescued. A mount with end-on-fence ends instead. To keep a mount out, unmount it or
revoke its certificate.`,
		Example: "  dfs session evict 7",
	}
	return operate(c, 1, wait, func(ctx context.Context, o *operator) error {
		id, err := strconv.ParseUint(o.operands[0], 10, 64)
		if err != nil {
			return usage(c, fmt.Errorf("%q is not a session's number, such as 7 in the first column of dfs session ls", o.operands[0]))
		}
		list, err := o.client.Sessions(ctx)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(list, func(s admin.Session) bool { return s.ID == id }); i >= 0 {
			o.printf("evicting session %d %q: %s\n", id, list[i].Name, evictionWait(list[i]))
		}
		err = o.client.EvictSession(ctx, id)
		return o.printSuccess(err,
			"session %d is evicted and its locks are free; it has lost its file locks and any unflushed changes, "+
				"which a full mount rescues if it still runs\n", id)
	})
}

// evictionWait says what the eviction of s waits for.
func evictionWait(s admin.Session) string {
	if s.State == lockstate.Absent {
		return "it has been " + lockstate.StateText(s.Client)
	}
	return fmt.Sprintf("its lease expires in %v", s.LeaseLeft.Round(time.Second))
}
