package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
)

// timeLayout shows a point in time for people.
const timeLayout = "2006-01-02 15:04:05 MST"

func newSnapshotCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "snapshot", Short: "create, restore, list, schedule and remove snapshots",
		Long: `A snapshot is a read-only version of the whole file system. Every mount shows it under
.dfs/snapshots/NAME. It takes space only for what is overwritten or deleted afterwards.`,
		Example: "  dfs snapshot create before-cleanup\n  dfs snapshot undelete /photos",
	}
	wait := leaderGroup(c)
	c.AddCommand(newSnapshotCreateCommand(wait), newSnapshotListCommand(wait), newSnapshotRemoveCommand(wait),
		newSnapshotRestoreCommand(wait), newSnapshotDiffCommand(wait), newSnapshotSpaceCommand(wait),
		newSnapshotScheduleCommand(wait), newSnapshotUndeleteCommand(wait))
	return c
}

func newSnapshotCreateCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{
		Use: "create [CLUSTER] [NAME]", Short: "take a snapshot and print its name",
		Long: `Take a snapshot. It holds every operation that has returned on any mount, synced or not.
Writers do not pause. A dead mount delays the command until its lease has expired.

The default NAME is the current time in UTC. A single argument is the NAME, unless it has the form
host:port and no cluster is given in another way.`,
		Example: "  dfs snapshot create\n  dfs snapshot create -c 127.0.0.1:7470 before-cleanup",
	}
	asJSON := c.Flags().Bool("json", false, "print the snapshot as JSON")
	withName := operate(c, 1, wait, func(ctx context.Context, o *operator) error {
		s, err := o.client.CreateSnapshot(ctx, o.operands[0])
		if err != nil {
			return err
		}
		if *asJSON {
			return o.printJSON(s)
		}
		o.printf("%s\n", s.Name)
		return nil
	}).RunE
	c.Args = rangeArgs(0, 2)
	c.RunE = func(c *cobra.Command, args []string) error {
		preset, _ := presetCluster(c)
		switch {
		case len(args) == 0, len(args) == 1 && preset == "" && !hasConfig(c) && isAddressList(args[0]):
			args = append(args, "") // the default name
		case args[len(args)-1] == "":
			return usage(c, fmt.Errorf("the snapshot's name is empty"))
		}
		return withName(c, args)
	}
	return c
}

func newSnapshotListCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{
		Use: "ls [CLUSTER]", Short: "list the snapshots and the space that each holds",
		Long: `List the snapshots, oldest first. HOLDS is the space that only this snapshot needs, in the store and
in the pool, which its removal frees. Space that several snapshots share is in no row: dfs status shows
the total, and dfs snapshot space that of any group. STORE is what the store used at that time.`,
		Example: "  dfs snapshot ls 127.0.0.1:7470\n  dfs snapshot ls --json | jq -r '.[].name'",
	}
	asJSON := c.Flags().Bool("json", false, "print the list as JSON")
	show := table("NAME\tCREATED\tSTORE\tHOLDS", func(s admin.Snapshot) string {
		return fmt.Sprintf("%s\t%s\t%s\t%s",
			s.Name, s.Time.Local().Format(timeLayout), parse.SizeText(s.UsedBytes), parse.SizeText(s.HeldBytes))
	})
	return operate(c, 0, wait, query(asJSON, (*admin.Client).Snapshots, show))
}

func newSnapshotRemoveCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{
		Use: "rm [CLUSTER] NAME...", Short: "remove snapshots",
		Long: `Remove snapshots. Programs that are reading one get ESTALE. The space is freed in the background.
If a name does not exist, nothing is removed.

The first of several arguments is the CLUSTER if it has the form host:port, or if no cluster is given in
another way.`,
		Example: "  dfs snapshot rm before-cleanup\n  dfs snapshot rm monday tuesday",
	}
	return operateOnSnapshots(c, wait, func(ctx context.Context, o *operator, names []string) error {
		return removeSnapshots(ctx, o.client, names)
	})
}

// operateOnSnapshots completes a command that takes [CLUSTER] NAME...
func operateOnSnapshots(c *cobra.Command, wait *time.Duration,
	run func(ctx context.Context, o *operator, names []string) error,
) *cobra.Command {
	var names []string
	withNames := operate(c, 1, wait, func(ctx context.Context, o *operator) error {
		return run(ctx, o, names)
	}).RunE
	c.Args = leastArgs(1)
	c.RunE = func(c *cobra.Command, args []string) error {
		first := 0
		if len(args) > 1 && namesCluster(c, args[0]) {
			first = 1
		}
		names = slices.Compact(slices.Sorted(slices.Values(args[first:])))
		return withNames(c, args[:first+1])
	}
	return c
}

func removeSnapshots(ctx context.Context, client *admin.Client, names []string) error {
	if len(names) == 1 {
		return client.RemoveSnapshot(ctx, names[0])
	}
	list, err := client.Snapshots(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !slices.ContainsFunc(list, func(s admin.Snapshot) bool { return s.Name == name }) {
			return fmt.Errorf("there is no snapshot named %q, so nothing was removed: see dfs snapshot ls", name)
		}
	}
	for i, name := range names {
		if err := client.RemoveSnapshot(ctx, name); err != nil {
			return fmt.Errorf("removed %d of %d snapshots; %q: %w", i, len(names), name, err)
		}
	}
	return nil
}

func newSnapshotScheduleCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{
		Use: "schedule [CLUSTER]", Short: "show or change the schedule of automatic snapshots",
		Long: `The leader takes a snapshot each hour, day or week (in UTC), and keeps the newest N of each kind.
Their names begin with auto-hourly-, auto-daily- and auto-weekly-.

A flag that is left out keeps its value. A lower N removes the oldest snapshots of that kind at once,
so the command asks first. 0 only stops taking them. Without flags, the command shows the schedule.`,
		Example: "  dfs snapshot schedule --hourly 24 --daily 7 --weekly 4\n  dfs snapshot schedule --hourly 0\n  dfs snapshot schedule",
	}
	hourly := c.Flags().Int("hourly", 0, "keep `N` hourly snapshots")
	daily := c.Flags().Int("daily", 0, "keep `N` daily snapshots")
	weekly := c.Flags().Int("weekly", 0, "keep `N` weekly snapshots")
	asJSON := c.Flags().Bool("json", false, "print the schedule as JSON")
	c.Flags().BoolP("yes", "y", false, "do not ask before snapshots are removed")
	return operate(c, 0, wait, func(ctx context.Context, o *operator) error {
		s, err := o.client.SnapshotStatus(ctx)
		if err != nil {
			return err
		}
		before, given := s.Schedule, false
		update := func(flag string, keep *int, value int) {
			if c.Flags().Changed(flag) {
				*keep = value
				given = true
			}
		}
		update("hourly", &s.Schedule.Hourly, *hourly)
		update("daily", &s.Schedule.Daily, *daily)
		update("weekly", &s.Schedule.Weekly, *weekly)
		mayRepair := given && s.Error != "" // setting the schedule replaces an unreadable record of it
		if s.Schedule != before || mayRepair {
			if err := o.confirmExpiry(ctx, c, before, s.Schedule); err != nil {
				return err
			}
			if err := o.client.SetSnapshotSchedule(ctx, s.Schedule); err != nil {
				return err
			}
		}
		if mayRepair {
			if s, err = o.client.SnapshotStatus(ctx); err != nil {
				return err
			}
		}
		if *asJSON {
			return o.printJSON(s)
		}
		o.printf("%s\n", scheduleText(s.Schedule))
		o.printScheduleWait(s)
		o.printScheduleFailure(s)
		return nil
	})
}

// confirmExpiry asks before a new schedule removes snapshots.
func (o *operator) confirmExpiry(ctx context.Context, c *cobra.Command, old, wanted admin.SnapshotSchedule) error {
	list, err := o.client.Snapshots(ctx)
	if err != nil {
		return err
	}
	var risks []string
	for _, kind := range []struct {
		name      string
		old, keep int
	}{{"hourly", old.Hourly, wanted.Hourly}, {"daily", old.Daily, wanted.Daily}, {"weekly", old.Weekly, wanted.Weekly}} {
		isOfOtherKind := func(s admin.Snapshot) bool { return !strings.HasPrefix(s.Name, "auto-"+kind.name+"-") }
		count := len(slices.DeleteFunc(slices.Clone(list), isOfOtherKind))
		if isNewLimit := kind.keep > 0 && kind.keep != kind.old; isNewLimit && count > kind.keep {
			risks = append(risks, fmt.Sprintf("--%s is the number to keep, so %d of the %d %[1]s snapshots would be removed at once",
				kind.name, count-kind.keep, count))
		}
	}
	if len(risks) == 0 {
		return nil
	}
	return o.confirmRisk(ctx, c, strings.Join(risks, "; and "), "Remove them?")
}

func scheduleText(s admin.SnapshotSchedule) string {
	if s == (admin.SnapshotSchedule{}) {
		return "no snapshots are scheduled"
	}
	return fmt.Sprintf("the schedule keeps %d hourly, %d daily and %d weekly snapshots", s.Hourly, s.Daily, s.Weekly)
}

func (o *operator) printScheduleWait(s *admin.SnapshotStatus) {
	if !s.WaitsUntil.IsZero() {
		o.printf("a scheduled snapshot waits for data to move to the pool, until %s at the latest\n",
			s.WaitsUntil.Local().Format(timeLayout))
	}
}

func (o *operator) printScheduleFailure(s *admin.SnapshotStatus) {
	if s.Error != "" {
		o.printf("scheduled snapshots have been failing since %s: %s\n",
			s.FailingSince.Local().Format(timeLayout), escape.FirstLine(s.Error))
	}
}

// printSnapshotStatus adds the snapshots to the output of dfs status, if there is anything to say.
func (o *operator) printSnapshotStatus(s *admin.SnapshotStatus) {
	if s == nil || *s == (admin.SnapshotStatus{}) {
		return
	}
	parts := ""
	if s.PoolHeldBytes > 0 {
		parts = fmt.Sprintf(" (%s in the store, %s in the pool)",
			parse.SizeText(s.HeldBytes-s.PoolHeldBytes), parse.SizeText(s.PoolHeldBytes))
	}
	o.printf("snapshots: %d, holding %s of the used space%s; %s\n",
		s.Count, parse.SizeText(s.HeldBytes), parts, scheduleText(s.Schedule))
	o.printScheduleWait(s)
}
