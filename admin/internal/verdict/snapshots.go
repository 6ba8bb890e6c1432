package verdict

import (
	"fmt"
	"slices"
	"strings"

	"dfs/internal/client/backupjob"
	"dfs/internal/space"
	"dfs/internal/wire/snapshotpb"
	"dfs/wal"
)

// NeedsHoldings reports whether advice may depend on which snapshots hold what. The leader must be known.
func (f *Figures) NeedsHoldings() bool {
	if f.Snapshots == nil {
		return false
	}
	return spaceOf(f).current.SnapshotsMayMatter(f.Snapshots.HeldBlocks)
}

// heldSpace is what only the snapshots need in one part. The zero value stands for a part with room to spare.
type heldSpace struct {
	part  string
	runs  []*snapshotpb.Run
	limit space.HeldLimit
	left  string // words the room that remains
	// waiting is the data in the store that takes freed room first. If a snapshot has it, its move frees nothing.
	waiting uint64

	figures *Figures
}

func (h heldSpace) exceeded() bool { return h.limit.WorthWarning(blocksOf(h.runs)) }

func (s spaceView) heldInStore() heldSpace {
	h := heldSpace{part: partStore, runs: s.figures.Holdings.GetStore(), figures: s.figures}
	store := s.lasting
	limit, applies := store.HeldLimit(store.Used-blocksOf(h.runs), s.pool.isKnown())
	if !applies {
		return heldSpace{}
	}
	h.limit = limit
	h.left = blocksText(store.Free()) + " is left"
	if limit.ForOutage {
		h.left = blocksText(store.LargeFileRoom()) + " is left for large files while the pool is down or full"
	}
	return h
}

func (s spaceView) heldInPool() heldSpace {
	p, holdings := s.settled.Pool, s.figures.Holdings
	limit, applies := p.HeldLimit(holdings.GetLivePoolBlocks())
	if !applies {
		return heldSpace{}
	}
	return heldSpace{part: partPool, runs: holdings.GetPool(), left: blocksText(p.Available) + " is left",
		limit: limit, waiting: s.pool.Work.MoveBytes / wal.BlockSize, figures: s.figures}
}

// helpfulRemoval returns snapshots whose removal lets a full cluster take writes again, or nil. Emptying a part comes
// last, because that may help only through the few snapshots that also fill the other part.
func (s spaceView) helpfulRemoval() (heldSpace, removal) {
	holdings := s.figures.Holdings
	for _, emptying := range []bool{false, true} {
		for _, h := range []heldSpace{s.heldInPool(), s.heldInStore()} {
			if !h.limit.Exceeded(blocksOf(h.runs)) {
				continue
			}
			target := h.limit.Target()
			if emptying {
				target = 0
			}
			chosen := h.choose(target)
			after := s.settled.AfterFreeing(chosen.frees(holdings.Store), chosen.frees(holdings.Pool))
			if after.Full() == space.None {
				return h, chosen
			}
		}
	}
	return heldSpace{}, nil
}

// heldWarnings reports the parts in which snapshots hold more than is left.
func (s spaceView) heldWarnings() (warnings []Warning) {
	for _, h := range []heldSpace{s.heldInStore(), s.heldInPool()} {
		if awaitsDisks := h.part == partPool && s.pool.lacksDisks(); h.exceeded() && !awaitsDisks {
			w := h.advise(WarnSnapshots, h.choose(h.limit.Target()))
			w.Cause += ", and only " + h.left
			warnings = append(warnings, w)
		}
	}
	return warnings
}

// choose picks snapshots without which the others hold at most target blocks.
func (h heldSpace) choose(target uint64) removal {
	snapshots := h.figures.Holdings.Holders
	costs := make([]removalCost, len(snapshots))
	for i, snapshot := range snapshots {
		if snapshot.Temporary || jobOf(snapshot, h.figures.BackupJobs) != nil {
			costs[i] = costsNothing
		}
	}
	return chooseRemoval(h.runs, costs, target-min(target, h.waiting))
}

// jobOf returns the job whose next run releases a snapshot, or nil.
func jobOf(snapshot *snapshotpb.Holder, jobs []backupjob.Job) *backupjob.Job {
	for i, j := range jobs {
		if len(j.Repositories) > 0 && j.Repositories[0] == snapshot.BackupId {
			return &jobs[i]
		}
	}
	return nil
}

// advise words how to get rid of the chosen snapshots.
func (h heldSpace) advise(kind WarningKind, chosen removal) Warning {
	dfs := h.figures.Commands
	w := Warning{Kind: kind, Subject: h.part,
		Cause: fmt.Sprintf("snapshots hold %s of the %s", blocksText(blocksOf(h.runs)), h.part)}
	if h.waiting >= chosen.frees(h.runs) && h.waiting > 0 {
		w.Cause += fmt.Sprintf(" (%s in the store will take freed room first, so ask again afterwards)", blocksText(h.waiting))
	}
	var steps, names, backups []string
	var fallbacks []string // snapshots to remove only if their backup cannot run
	for i, snapshot := range h.figures.Holdings.Holders {
		switch job := jobOf(snapshot, h.figures.BackupJobs); {
		case !chosen[i]:
		case snapshot.Name == "":
			w.Next = "as an admin, run " + dfs.Line("status") + ", which names the snapshots to remove"
			return w
		case snapshot.Temporary:
			steps = appendOnce(steps, "let the command end that has a temporary snapshot (see "+dfs.Line("session ls")+")")
		case job != nil:
			if job.Error != "" {
				steps = appendOnce(steps, fmt.Sprintf("repair backup job %s (if that cannot be done, remove the "+
					"snapshots backup-%s-*)", job.Name, snapshot.BackupId))
				fallbacks = append(fallbacks, snapshot.Name)
			}
			backups = appendOnce(backups, dfs.runJob(job.Name))
		case snapshot.BackupId != "":
			steps = appendOnce(steps, fmt.Sprintf("run dfs backup again into the target with the id %s "+
				"(if that is retired, remove the snapshots backup-%[1]s-*)", snapshot.BackupId))
			fallbacks = append(fallbacks, snapshot.Name)
		default:
			names = append(names, snapshot.Name)
		}
	}
	w.Command = strings.Join(append(dfs.removeSnapshots(names), backups...), " && ")
	if w.Command != "" {
		steps = append(steps, "run: "+w.Command)
	}
	w.Next = fmt.Sprintf("to free %s, %s", blocksText(chosen.frees(h.runs)), strings.Join(steps, ", and "))
	if removed := slices.Concat(names, fallbacks); len(removed) > 0 {
		w.Next = dfs.beforeRemoval(removed[0]) + "; then, " + w.Next
	}
	return w
}

func appendOnce(list []string, item string) []string {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}
