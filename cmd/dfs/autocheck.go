package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/fs/fsimage"
	"dfs/internal/client/checkrecord"
)

func newAutoCheckCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "autocheck [CLUSTER]", Short: "show or change when the cluster runs compare and fsck by itself",
		Long: `The leader runs compare and fsck in the background, by default every 7 days at 03:00. A check that was missed
runs once the cluster is on again. It repairs a member that the majority outvotes, and nothing else.
dfs status and dfs notify report what it finds.

A flag that is left out keeps its value. Without flags, the command shows the schedule and the last results.`,
		Example: "  dfs autocheck\n  dfs autocheck --every 30d --at 12:00\n  dfs autocheck --off",
	}
	times := addTimeFlags(c, checkrecord.JobOf(checkrecord.Weekly()).Every(), "the time between two checks, such as 30d")
	off := c.Flags().Bool("off", false, "stop the checks")
	asJSON := c.Flags().Bool("json", false, "print JSON")
	apply := func(s *admin.CheckSchedule) error {
		err := times.applyTo(&s.EverySeconds, &s.At)
		return usage(c, cmp.Or(err, checkrecord.JobOf(*s).Validate()))
	}
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if *off {
			return cmp.Or(exclusiveFlags(c, "off", "every"), exclusiveFlags(c, "off", "at"))
		}
		return apply(&admin.CheckSchedule{})
	}
	call := func(client *admin.Client, ctx context.Context) (admin.CheckRecord, error) {
		if *off {
			return client.SetCheckSchedule(ctx, admin.CheckSchedule{})
		}
		r, err := client.CheckRecord(ctx)
		isChange := c.Flags().Changed("every") || c.Flags().Changed("at")
		if !isChange || err != nil && !fsimage.IsUnreadable(err) {
			return r, err
		}
		if err := apply(&r.Schedule); err != nil {
			return r, err
		}
		return client.SetCheckSchedule(ctx, r.Schedule) // also replaces an unreadable record
	}
	return operate(c, 0, nil, query(asJSON, call, (*operator).printCheckRecord))
}

func (o *operator) printCheckRecord(r admin.CheckRecord) {
	o.printf("schedule: %s\n", checkScheduleText(r.Schedule))
	o.printf("last compare: %s%s\n", compareText(r.Compare), nextCheckText(r.Compare.Attempts))
	o.printf("last fsck: %s%s\n", fsckText(r.Fsck), nextCheckText(r.Fsck.Attempts))
}

func (o *operator) printCheckStatus(r *admin.CheckRecord) {
	if r != nil {
		o.printf("autocheck: %s; last compare: %s; last fsck: %s\n",
			checkScheduleText(r.Schedule), compareText(r.Compare), fsckText(r.Fsck))
	}
}

func checkScheduleText(s admin.CheckSchedule) string {
	if s.Off() {
		return "off"
	}
	return jobSchedule(checkrecord.JobOf(s))
}

func compareText(c checkrecord.Compare) string {
	switch ended := c.Ended.Local().Format(timeLayout); {
	case c.Ended.IsZero():
		return "none yet"
	case c.Differs():
		return ended + ", the replicas differ"
	case c.Unsettled > 0:
		return fmt.Sprintf("%s, no difference, without %d chunks that were changing or damaged", ended, c.Unsettled)
	default:
		return ended + ", no difference"
	}
}

func fsckText(f checkrecord.Fsck) string {
	if f.Ended.IsZero() {
		return "none yet"
	}
	return fmt.Sprintf("%s, %d problems", f.Ended.Local().Format(timeLayout), f.Problems)
}

func nextCheckText(a checkrecord.Attempts) string {
	switch {
	case a.Unfinished > 0:
		return "; the next has begun"
	case a.Error != "":
		return "; the next waits: " + a.Error
	case a.Due.IsZero():
		return ""
	}
	return "; the next is due " + a.Due.Local().Format(timeLayout)
}
