package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/admin/protection"
	"dfs/host/setup"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/wal"
)

type statusFlags struct {
	json, check, strict, waitHealthy bool
	wait                             time.Duration
	dismiss                          string
	namesConfig                      bool // with --config, which the suggested commands lack
}

func newStatusCommand() *cobra.Command {
	var f statusFlags
	c := &cobra.Command{
		Use: "status [CLUSTER]", Short: "report whether the cluster is healthy, degraded or down",
		Long: `List the nodes and end with a verdict, its cause and the next step:

  healthy    every member is up and votes, and all pooled data has its copies
  degraded   the file system works, but a node, a link or the pool needs attention; CRITICAL marks damage
  down       there is no leader; exit code 3

Warnings come before the verdict and do not change it: a slow disk or link, a lagging node, space that is
running out, an expiring certificate, a failed scrub, a failing snapshot schedule, an overdue backup,
a disk that is left to encrypt, rescued files, a machine that has failed a check, a missing standby.
dfs notify sends the verdict and the warnings to you.
An absent mount, such as a sleeping laptop, is listed but is no warning.

A few lines say what the files are protected against: a dead pool disk, a dead SSD, a lost box, deletion, fire or
theft, and unnoticed faults. Each has a fact, or the command that closes the gap. They change no exit code.

LAG is the number of log entries that the leader has applied and the node has not.`,
		Example: `  dfs status 127.0.0.1:7470
  dfs status --check || alert        # exit code 4 if degraded or full
  dfs status --wait-healthy          # before restarting the next node
  dfs status --json | jq -r .verdict`,
		PreRunE: func(c *cobra.Command, _ []string) error {
			f.namesConfig = configDir(c) != ""
			if c.Flags().Changed("dismiss") && f.dismiss == "" {
				return usage(c, fmt.Errorf("--dismiss needs the name of a machine"))
			}
			if c.Flags().Changed("wait") && !f.waitHealthy {
				return usage(c, fmt.Errorf("--wait limits --wait-healthy: write --wait-healthy --wait %v", f.wait))
			}
			return nil
		},
	}
	c.Flags().BoolVar(&f.json, "json", false, "print all details as JSON")
	c.Flags().BoolVar(&f.check, "check", false, "exit with 4 if the cluster is degraded or full")
	c.Flags().BoolVar(&f.strict, "strict", false, "like --check, and also exit with 4 if there is a warning")
	c.Flags().BoolVar(&f.waitHealthy, "wait-healthy", false, "wait until the cluster is healthy and every node has caught up; else exit with 3 or 4")
	c.Flags().StringVar(&f.dismiss, "dismiss", "", "first end the warnings that this `machine` has failed a check")
	durationVar(c.Flags(), &f.wait, "wait", 5*time.Minute, "how long --wait-healthy waits")
	return operate(c, 0, nil, f.run)
}

func (f *statusFlags) run(ctx context.Context, o *operator) (err error) {
	if f.dismiss != "" {
		if err := o.client.DismissFailedChecks(ctx, f.dismiss); err != nil {
			return err
		}
	}
	var s *admin.Status
	reached := true
	if f.waitHealthy {
		s, reached, err = o.client.WaitHealthy(ctx, f.wait, func(s *admin.Status) {
			if s.Verdict != admin.Healthy {
				o.progress.show("waiting; %s: %s", s.Verdict, s.Cause)
			}
		})
	} else {
		s, err = o.client.Status(ctx)
	}
	if err != nil {
		return err
	}
	setup.AddLocalEncryption(s, o.target.Config)
	setup.AdviseMove(ctx, s, o.target.Config)
	setup.CheckLoneStore(s, o.target.Config)
	if err := f.print(o, s); err != nil {
		return err
	}
	switch check := f.check || f.strict; {
	case s.Verdict == admin.Down:
		return s.Err()
	case !reached && s.Pool != nil && s.Verdict != admin.Healthy:
		return degradedError{fmt.Errorf("after %v, the cluster is still degraded", f.wait)}
	case !reached:
		return degradedError{fmt.Errorf("after %v, not every node is up and has caught up", f.wait)}
	case check && s.Full && s.Pool != nil:
		return degradedError{fmt.Errorf("the cluster is full")}
	case check && s.Full:
		return degradedError{fmt.Errorf("the store is full")}
	case check && s.Verdict != admin.Healthy:
		return degradedError{fmt.Errorf("the cluster is %s", s.Verdict)}
	case f.strict && len(s.Warnings) > 0:
		return degradedError{fmt.Errorf("the cluster is healthy, but there are warnings")}
	}
	return nil
}

func (f *statusFlags) print(o *operator, s *admin.Status) error {
	if f.json {
		return o.printJSON(s)
	}
	rows := []string{"NODE\tADDRESS\tROLE\tLAG\tLOG\tDISK USED\tDISK FREE\tBAD BLOCKS (REPAIRED)\tNOTE"}
	for _, n := range slices.Concat(s.Nodes, s.Others) {
		rows = append(rows, statusRow(n))
	}
	o.printTable(append(rows, o.storageRows(s)...))
	o.printf("\n")
	if leader := s.Leader; leader != nil {
		capacity := "unmeasured capacity"
		if leader.Space.CapacityBlocks > 0 {
			capacity = parse.SizeText(leader.Space.CapacityBlocks * wal.BlockSize)
		}
		part := ""
		if s.Pool != nil {
			part = " in the store"
		}
		o.printf("cluster %s: %s of %s used%s, writers attached: %d\n", leader.Cluster,
			parse.SizeText(leader.Space.UsedBlocks*wal.BlockSize), capacity, part, leader.Writers)
	}
	o.printVersions(s)
	if s.Pool != nil {
		o.printPoolSummary(s)
	} else if s.LimitedBy != "" {
		o.printf("node %s has the least disk space and limits the capacity, since every member holds the whole store\n", s.LimitedBy)
	}
	o.printScrubStatus(s.Nodes)
	o.printCheckStatus(s.AutoCheck)
	if s.Encryption != nil {
		o.printf("%s (see: dfs encryption status)\n", encryptionSummary(s.Encryption))
	}
	o.printSnapshotStatus(s.Snapshots)
	o.printJobStatus(s)
	o.printAbsent(s.Absent)
	f.printAdvice(o, s)
	return nil
}

// printAdvice prints the parts that may suggest commands, and the verdict last.
func (f *statusFlags) printAdvice(o *operator, s *admin.Status) {
	hasCommand := func(l protection.Line) bool { return l.Command != "" }
	advises := s.Next != "" || len(s.Warnings) > 0 || slices.ContainsFunc(s.Protection, hasCommand)
	if advises && f.namesConfig && o.usesTLS() {
		o.printf("before the commands below, run: export %s=%s\n", config.Variable, escape.ShellWord(o.target.Config.Dir))
	}
	if len(s.Protection) > 0 {
		o.printf("\n")
		o.printProtection(s)
		o.printf("\n")
	}
	for _, w := range s.Warnings {
		o.printf("warning: %s. Next: %s\n", w.Cause, w.Next)
	}
	for _, short := range s.Shortages {
		if short.Next != s.Next {
			o.printf("full: %s. Next: %s\n", short.Cause, short.Next)
		}
	}
	last := *s
	if s.Verdict == admin.Down { // the command's error has the cause
		last.Cause = "the file system is unavailable"
	}
	o.printf("%s\n", last.Summary())
}

func statusRow(n admin.Node) string {
	d := n.Details
	if d == nil {
		return fmt.Sprintf("%s\t%s\t%s\t\t\t\t\t\t%s",
			cmp.Or(n.ID, "?"), n.Address, roleText(n), escape.FirstLine(n.Error))
	}
	lag := "-"
	if n.Lag != nil {
		lag = fmt.Sprint(*n.Lag)
	}
	return fmt.Sprintf("%s\t%s\t%s\t%s\t%s\t%s\t%s\t%d (%d)\t%s",
		n.ID, n.Address, roleText(n), lag, parse.SizeText(uint64(d.LogBytes)),
		parse.SizeText(d.DeviceUsedBytes), parse.SizeText(d.DeviceFreeBytes), d.Repairs.Found,
		d.Repairs.Repaired, statusNote(n))
}

// storageRows lists the pool's nodes that are no members. The verdict counts them too.
func (o *operator) storageRows(s *admin.Status) (rows []string) {
	if s.Pool == nil {
		return nil
	}
	for _, n := range s.Pool.Nodes {
		if slices.ContainsFunc(s.Nodes, func(member admin.Node) bool { return member.ID == n.ID }) {
			continue
		}
		note := o.plain.Complete("see dfs disk ls")
		if !n.Up {
			note = "does not report to the leader"
		}
		rows = append(rows, fmt.Sprintf("%s\t%s\tstorage\t-\t-\t-\t-\t-\t%s", n.ID, n.Address, note))
	}
	return rows
}

func roleText(n admin.Node) string {
	switch {
	case n.State == admin.StateLost:
		return "lost"
	case n.State == admin.StateLocked:
		return "locked"
	case n.State == admin.StateSilent:
		return "no answer"
	case !n.IsMember() && n.Details.Cluster != "":
		return "not a member"
	}
	return n.Role
}

// statusNote says what is special about a node that answers.
func statusNote(n admin.Node) string {
	d := n.Details
	var notes []string
	note := func(applies bool, text string) {
		if applies {
			notes = append(notes, text)
		}
	}
	note(d.Failure != "", "FAILED: "+escape.FirstLine(d.Failure))
	note(n.State == admin.StateMoved, "moved to "+n.MovedTo)
	note(n.State == admin.StateClone, "runs on a copy of the member's data directory")
	note(d.Cluster == "", "belongs to no cluster yet: waits for the nodes that its log names")
	note(n.IsMember() && !n.Voter, "does not vote")
	note(d.AvoidsLeading, "avoids leading")
	note(d.CatchUp.Active, "catching up")
	note(d.Held, "held for a consistent read")
	note(!d.Ready && d.Failure == "", "not ready")
	return strings.Join(notes, ", ")
}
