package admin

import (
	"fmt"
	"slices"
	"strings"

	"dfs/internal/base/escape"
	"dfs/internal/base/room"
	"dfs/internal/wire/snapshotpb"
	"dfs/wal"
)

// The parts in which snapshots hold space.
const (
	partStore = "store"
	partPool  = "pool"
)

// holding is what the snapshots hold in one part. The zero value stands for a part with room to spare.
type holding struct {
	part   string
	runs   []*snapshotpb.Run
	budget room.Budget
	left   string // words the room that remains
	// waiting is the data in the store that takes freed room first. If a snapshot has it, its move frees nothing.
	waiting uint64
}

func (h holding) exceeded() bool { return h.budget.Exceeded(blocksOf(h.runs)) }

// needsHoldings reports whether advice may depend on which snapshots hold what.
func (s *Status) needsHoldings() bool {
	if s.Snapshots == nil {
		return false
	}
	a := s.account()
	held := (s.Snapshots.HeldBytes - s.Snapshots.PoolHeldBytes) / wal.BlockSize
	return a.Store.Much(held) || a.Store.Pressure() || room.Filling(a.Pool.Used, a.Pool.Used+a.Pool.Available)
}

func (s *Status) storeHolding() holding {
	h := holding{part: partStore, runs: s.holdings.GetStore()}
	store := s.lastingStore()
	live := room.Store{Capacity: store.Capacity, Used: store.Used - blocksOf(h.runs)}
	switch {
	case s.knowsPool() && !live.Crowded():
		h.budget = store.ShareBudget(live.Used)
		h.left = blocksText(store.Share()) + " is left for large files while the pool is down or full"
	case room.Filling(store.Used, store.Capacity):
		h.budget = room.FillingBudget(live.Used, store.Capacity)
		h.left = blocksText(store.Free()) + " is left"
	default:
		return holding{}
	}
	return h
}

func (s *Status) poolHolding() holding {
	p := s.settled().Pool
	size := p.Used + p.Available
	if !p.Writable || !room.Filling(p.Used, size) {
		return holding{}
	}
	return holding{part: partPool, runs: s.holdings.GetPool(), left: blocksText(p.Available) + " is left",
		budget: room.FillingBudget(s.holdings.GetLivePoolBlocks()+p.Owed, size), waiting: s.Pool.Work.MoveBytes / wal.BlockSize}
}

// helpfulRemoval returns snapshots whose removal lets a full cluster take writes again, or nil. Emptying a part comes
// last, because that may help only through the few snapshots that also fill the other part.
func (s *Status) helpfulRemoval() (holding, removal) {
	for _, emptying := range []bool{false, true} {
		for _, h := range []holding{s.poolHolding(), s.storeHolding()} {
			h.budget = h.budget.Urgent()
			if !h.exceeded() {
				continue
			}
			target := h.budget.Target()
			if emptying {
				target = 0
			}
			chosen := s.choose(h, target)
			after := afterFreeing(s.settled(), chosen.frees(s.holdings.Store), chosen.frees(s.holdings.Pool))
			if after.Full() == room.None {
				return h, chosen
			}
		}
	}
	return holding{}, nil
}

// warnOfHolders reports the parts in which snapshots hold more than is left.
func (s *Status) warnOfHolders() {
	if slices.ContainsFunc(s.Shortages, func(w Warning) bool { return w.Kind == ShortSnapshots }) {
		return
	}
	for _, h := range []holding{s.storeHolding(), s.poolHolding()} {
		if awaitsDisks := h.part == partPool && s.lacksDisks(); h.exceeded() && !awaitsDisks {
			w := s.advise(WarnSnapshots, h, s.choose(h, h.budget.Target()))
			w.Cause += ", and only " + h.left
			s.Warnings = append(s.Warnings, w)
		}
	}
}

// choose picks snapshots without which the others hold at most target blocks.
func (s *Status) choose(h holding, target uint64) removal {
	costs := make([]removalCost, len(s.holdings.Holders))
	for i, holder := range s.holdings.Holders {
		if holder.Temporary || s.jobOf(holder) != nil {
			costs[i] = costsNothing
		}
	}
	return chooseRemoval(h.runs, costs, target-min(target, h.waiting))
}

// jobOf returns the job whose next run releases a snapshot, or nil.
func (s *Status) jobOf(holder *snapshotpb.Holder) *BackupJob {
	for i, j := range s.BackupJobs {
		if len(j.Repositories) > 0 && j.Repositories[0] == holder.BackupId {
			return &s.BackupJobs[i]
		}
	}
	return nil
}

// advise words how to get rid of the chosen snapshots. Their names come last, so that the console can hide them.
func (s *Status) advise(kind WarningKind, h holding, chosen removal) Warning {
	w := Warning{Kind: kind, Subject: h.part,
		Cause: fmt.Sprintf("snapshots hold %s of the %s", blocksText(blocksOf(h.runs)), h.part)}
	if h.waiting >= chosen.frees(h.runs) && h.waiting > 0 {
		w.Cause += fmt.Sprintf(" (%s in the store will take freed room first, so ask again afterwards)", blocksText(h.waiting))
	}
	var steps, names, backups []string
	for i, holder := range s.holdings.Holders {
		switch job := s.jobOf(holder); {
		case !chosen[i]:
		case holder.Name == "":
			w.Next = "as an admin, run dfs status, which names the snapshots to remove"
			return w
		case holder.Temporary:
			steps = appendOnce(steps, "let the command end that has a temporary snapshot (see dfs session ls)")
		case job != nil:
			if job.Error != "" {
				steps = appendOnce(steps, fmt.Sprintf("repair backup job %s (if that cannot be done, remove the "+
					"snapshots backup-%s-*)", job.Name, holder.BackupId))
			}
			backups = appendOnce(backups, "dfs backup job run "+escape.ShellWord(job.Name)+s.clusterFlag())
		case holder.BackupId != "":
			steps = appendOnce(steps, fmt.Sprintf("run dfs backup again into the target with the id %s "+
				"(if that is retired, remove the snapshots backup-%[1]s-*)", holder.BackupId))
		default:
			names = append(names, holder.Name)
		}
	}
	w.Command = strings.Join(append(s.removeCommands(names), backups...), " && ")
	if w.Command != "" {
		steps = append(steps, "run: "+w.Command)
	}
	w.Next = fmt.Sprintf("to free %s, %s", blocksText(chosen.frees(h.runs)), strings.Join(steps, ", and "))
	return w
}

func appendOnce(list []string, item string) []string {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

// removeCommands gives a command of its own to each name that might be taken for a flag or for the cluster.
func (s *Status) removeCommands(names []string) (commands []string) {
	remove := "dfs snapshot rm" + s.clusterFlag()
	var plain []string
	for _, name := range names {
		if strings.HasPrefix(name, "-") || strings.Contains(name, ":") {
			commands = append(commands, remove+" -- "+escape.ShellWord(name))
		} else {
			plain = append(plain, escape.ShellWord(name))
		}
	}
	if len(plain) > 0 {
		commands = append(commands, remove+" "+strings.Join(plain, " "))
	}
	return commands
}

// clusterFlag completes a command for a plain cluster, which no configuration names.
func (s *Status) clusterFlag() string {
	if s.usesTLS() {
		return ""
	}
	return " -c " + escape.ShellWord(s.seeds)
}
