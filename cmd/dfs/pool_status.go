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
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/base/retry"
	"dfs/pool/report"
)

// idlePoll is the time between two queries of dfs pool status --wait-idle.
const idlePoll = 250 * time.Millisecond

func newPoolStatusCommand(wait *time.Duration) *cobra.Command {
	var limit time.Duration
	c := &cobra.Command{Use: "status [CLUSTER]", Short: "show the pool's space, safety, work and disks",
		Example: "  dfs pool status\n  dfs pool status --wait-idle --wait 1h\n  dfs pool status --lost"}
	asJSON := c.Flags().Bool("json", false, "print JSON")
	idle := c.Flags().Bool("wait-idle", false,
		"wait until nothing is left to move, heal, convert, rebalance or free; without a limit unless --wait is given")
	lost := c.Flags().Bool("lost", false, "list the files with lost, unreachable or zeroed data; exit with 1 if there are any")
	c.PreRunE = func(c *cobra.Command, _ []string) error { return exclusiveFlags(c, "wait-idle", "lost") }
	return operate(c, 0, wait, func(ctx context.Context, o *operator) error {
		if *lost {
			return o.listLost(ctx, *asJSON)
		}
		ask := o.client.PoolStatus
		if *idle {
			ask = o.client.PoolStatusAfterFlush
		}
		if c.Flags().Changed("wait") {
			limit = max(*wait, time.Nanosecond)
		}
		pool, err := ask(ctx)
		for start := time.Now(); *idle && err == nil && pool.Enabled && !pool.Idle; {
			if limit > 0 && time.Since(start) > limit {
				err = errors.New(errors.KindTimeout, "the pool is not idle after %v: %s", *wait, poolWorkText(pool))
			} else if err = retry.Sleep(ctx, idlePoll); err == nil {
				o.progress.show("waiting: %s", poolWorkText(pool))
				pool, err = ask(ctx)
			}
		}
		switch {
		case pool == nil:
		case *asJSON:
			return cmp.Or(o.printJSON(pool), err)
		default:
			o.showPool(pool)
		}
		return err
	})
}

func (o *operator) showPool(p *admin.Pool) {
	if !p.Enabled {
		o.printf("the pool is not enabled: add disks with dfs disk add DIR, then run dfs pool enable --parity 1\n" +
			"on one box, run: dfs pool enable --parity 1 --across disks\n")
	} else {
		space := parse.SizeText(p.UsedBytes) + " used, " + parse.SizeText(p.AvailableBytes) + " available"
		if p.SnapshotBytes > 0 {
			space += "; only snapshots hold " + parse.SizeText(p.SnapshotBytes)
		}
		if !p.Writable && !p.Settling {
			space += "; the pool takes no writes, so new data stays in the store"
		} else if !p.Settling && !report.SpaceOf(p).TakesMoves() {
			space += "; the pool is full: dfs status says how to make room"
		}
		if p.SavedBytes > 0 {
			space += "; parity saves " + parse.SizeText(p.SavedBytes) + " on the disks"
		}
		redundancy := fmt.Sprintf("copies  %d", p.Copies)
		if p.Parity > 0 {
			redundancy = fmt.Sprintf("parity  %d", p.Parity)
		}
		if p.Home != "" {
			redundancy += " across the disks of node " + p.Home
		}
		o.printf("%s, healed after %v of silence\nspace   %s\n",
			redundancy, time.Duration(p.HealAfterSeconds)*time.Second, o.plain.Complete(space))
		if len(p.Layouts) > 0 {
			o.printf("layout  %s\n", poolLayoutText(p))
		}
		o.printf("safety  %s\n", o.plain.Complete(poolSafetyText(p)))
		o.showStandby(p)
		o.printf("work    %s\n", o.plain.Complete(poolWorkText(p)))
		o.showDamagedSnapshots(p)
	}
	if disks := diskRows(p); len(disks) > 0 {
		o.printf("\n")
		showDisks(o, disks)
	}
	o.adviseOnWaitingDisks(p)
}

// showStandby adds the standby's problem to its line, which dfs status gives in a warning.
func (o *operator) showStandby(p *admin.Pool) {
	text := report.StandbyText(p)
	if text == "" {
		return
	}
	if problem := p.Standby.Problem; problem != "" {
		text += ": " + o.plain.Complete(escape.FirstLine(problem))
	}
	o.printf("standby %s\n", text)
}

func (o *operator) adviseOnWaitingDisks(p *admin.Pool) {
	if nodes := report.WaitingNodes(p); len(nodes) > 0 && !p.Switching {
		o.printLines(o.plain.Complete(fmt.Sprintf("the disks of %s take no data while the pool lies on node %s alone; "+
			"to use them, run: dfs %s\n", strings.Join(nodes, ", "), p.Home, report.GrowCommand(p))))
	}
}

// diskSafetyText is for a pool with data that survives dead disks, but not the loss of its box.
func diskSafetyText(p *admin.Pool) string {
	if p.SurvivesDisks <= 0 {
		return "one more failed disk may lose data"
	}
	text := fmt.Sprintf("the data survives the loss of %d more of its disks", p.SurvivesDisks)
	switch {
	case p.Home != "":
		return text + ", but not the loss of node " + p.Home
	case p.Safety.Survives > 0:
		return text + fmt.Sprintf(", or of %d of its nodes", p.Safety.Survives)
	}
	return text + ", and the loss of a node only once it is converted"
}

func poolLayoutText(p *admin.Pool) string {
	var parts []string
	for _, l := range p.Layouts {
		parts = append(parts, fmt.Sprintf("%s as %s", parse.SizeText(l.Bytes), l.Name()))
	}
	return strings.Join(parts, "; ")
}

func poolSafetyText(p *admin.Pool) string {
	var parts []string
	switch s := p.Safety; {
	case p.Settling:
		parts = append(parts, "unknown until the nodes have reported to the new leader")
	case s.LostBytes+s.UnreachableBytes > 0 && !s.FilesLackData() && !s.FilesAwaitData():
		parts = append(parts, fmt.Sprintf("%s lost, %s only on disks that do not work; no current file uses that data",
			parse.SizeText(s.LostBytes), parse.SizeText(s.UnreachableBytes)))
	case s.LostBytes > 0 || s.UnreachableBytes > 0:
		parts = append(parts, fmt.Sprintf("%s lost, %s only on disks that do not work (see: dfs pool status --lost)",
			parse.SizeText(s.LostBytes), parse.SizeText(s.UnreachableBytes)))
	case report.ReliesOnDisks(p):
		parts = append(parts, diskSafetyText(p))
	case s.Survives <= 0:
		parts = append(parts, "one more failed node or disk may lose data")
	default:
		parts = append(parts, fmt.Sprintf("the data survives the loss of %d more of its nodes or disks", s.Survives))
	}
	if n := p.Safety.DegradedSegments; n > 0 && !p.Settling {
		lacking := "a copy"
		if len(p.Layouts) > 0 {
			lacking = "a shard"
		}
		parts = append(parts, fmt.Sprintf("%d of %d segments lack %s", n, p.Segments, lacking))
	}
	if slices.ContainsFunc(diskRows(p), func(d diskRow) bool { return d.DriveUnknown }) {
		parts = append(parts, "dfs cannot tell whether each disk has a drive of its own")
	}
	if n := p.ZeroedFiles; n > 0 {
		parts = append(parts, fmt.Sprintf("zeroed files: %d (see: dfs pool status --lost)", n))
	}
	return strings.Join(parts, "; ")
}

func poolWorkText(p *admin.Pool) string {
	var parts []string
	add := func(applies bool, text string) {
		if applies {
			parts = append(parts, text)
		}
	}
	seconds := func(n uint64) string { return (time.Duration(n) * time.Second).String() }
	w := p.Work
	add(w.MoveBytes > 0, parse.SizeText(w.MoveBytes)+" to move")
	add(w.MoveWaits != "", "moving waits: "+escape.FirstLine(w.MoveWaits))
	add(w.HealBytes > 0, parse.SizeText(w.HealBytes)+" to heal")
	add(w.HealWaits != "", "healing waits: "+w.HealWaits)
	add(w.HealStartsInSeconds > 0, "healing starts in "+seconds(w.HealStartsInSeconds))
	add(w.HealSeconds > 0, "healing takes about "+seconds(w.HealSeconds))
	add(w.ConvertBytes > 0, fmt.Sprintf("%s of %s to convert", parse.SizeText(w.ConvertBytes), parse.SizeText(p.UsedBytes)))
	add(w.ConvertWaits != "", "converting waits: "+w.ConvertWaits)
	add(w.RebalanceBytes > 0, parse.SizeText(w.RebalanceBytes)+" to drain or rebalance")
	add(w.FreeBytes > 0, parse.SizeText(w.FreeBytes)+" to free")
	add(w.FreeWaits != "", "freeing waits: "+w.FreeWaits)
	add(w.Blocked != "", "blocked: "+w.Blocked)
	add(w.NarrowStartsInSeconds > 0, "narrowing starts in "+seconds(w.NarrowStartsInSeconds)+
		" (now: dfs pool narrow; later: dfs pool narrow --in 14d)")
	add(w.AwaitDiskBytes > 0 && w.NarrowStartsInSeconds == 0, "to do without that disk, run dfs pool narrow")
	add(p.Safety.Stopped != "", "the collector has stopped: "+p.Safety.Stopped)
	if report.IsStoreOld(p) {
		parts = append(parts, "nothing is erased, because "+report.OldStore+" (see: dfs status)")
	} else {
		add(p.Safety.Recovered || p.Safety.Stopped != "", "nothing is freed: run dfs fsck, then dfs pool resume")
	}
	add(len(parts) == 0 && !p.Idle, "looking for work")
	return cmp.Or(strings.Join(parts, "; "), "idle")
}
