package logcut

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"

	"dfs/blockstore"
	"dfs/blockstore/cutplan"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
)

// Config names what a cut works on.
type Config struct {
	Dir    string   // the data directory
	Lock   *os.File // of Dir, or nil; the plan closes it
	Record *identity.Record
	Device blockstore.Device
	Others []string // data directories of other members
	Logger *slog.Logger
}

// Plan is a cut that has changed nothing yet.
type Plan struct {
	cfg        Config
	sources    sources
	checkpoint cutplan.Position
	history    history
	replay     *Replay // at the last kept entry
	lostInodes uint64  // the numbers that readable lost entries have taken
	summary    cutplan.Summary
}

var _ cutplan.Plan = (*Plan)(nil)

// Open plans a cut.
func Open(cfg Config) (*Plan, error) {
	p := &Plan{cfg: cfg}
	p.checkpoint.Index, _ = cfg.Device.Meta()
	p.summary = cutplan.Summary{Node: string(cfg.Record.Node), Cluster: cfg.Record.Cluster,
		Aside: advice.UnusedAside(cfg.Dir), Checkpoint: p.checkpoint.Index, Filled: map[string]int{}}
	for _, step := range []func() error{p.readLogs, p.findMembers, p.findKept, p.checkDevice, p.findLoss} {
		if err := step(); err != nil {
			p.Close()
			return nil, err
		}
	}
	return p, nil
}

// Summary says what Commit would do.
func (p *Plan) Summary() cutplan.Summary { return p.summary }

// State returns the state at the last kept entry. Commit changes it.
func (p *Plan) State() *blockstore.State { return p.replay.state }

// Close releases all directories.
func (p *Plan) Close() {
	for _, s := range p.sources {
		s.close()
	}
	p.cfg.Lock.Close()
}

func (p *Plan) readLogs() error {
	own, err := openSource(p.cfg.Dir, p.checkpoint.Index)
	if err != nil {
		return err
	}
	p.sources = sources{own}
	var logs []terms
	for _, dir := range p.cfg.Others {
		other, err := openOther(dir, p.cfg.Record, p.checkpoint.Index)
		if err != nil {
			return err
		}
		p.sources = append(p.sources, other)
		p.summary.Filled[dir] = 0
		logs = append(logs, other.terms...)
	}
	p.checkpoint.Term = own.termAt(p.checkpoint.Index)
	p.history = chooseHistory(own.terms, logs, p.checkpoint)
	return nil
}

// findMembers takes the members from the first log that lists this node.
func (p *Plan) findMembers() error {
	for _, s := range p.sources {
		p.summary.Others = nil
		for _, member := range s.membersOf(p.cfg.Record) {
			if member.ID == p.cfg.Record.ServerID() {
				p.summary.Address, _, _ = identity.Split(string(member.Address))
				continue
			}
			node, _, _ := identity.Split(string(member.ID))
			p.summary.Others = append(p.summary.Others, node)
		}
		if p.summary.Address != "" {
			return nil
		}
	}
	return errors.New(errors.KindInvalid, "node %s is not in the newest readable list of members: add another member's "+
		"log with --fill-from, or cut that member's log", p.summary.Node)
}

// findKept replays the history up to the first entry that cannot be applied.
func (p *Plan) findKept() (err error) {
	if p.replay, err = NewReplay(p.cfg.Device); err != nil {
		return err
	}
	p.summary.Kept = p.checkpoint
	for index := p.checkpoint.Index + 1; index <= p.history.end; index++ {
		entry, from, err := p.sources.read(index, p.history.kept[index])
		if err != nil {
			return err
		}
		if err := p.replay.Apply(entry); errors.Is(err, errors.KindTooNew) {
			return err
		} else if err != nil {
			p.summary.Obstacle = err
			break
		}
		p.summary.Kept = cutplan.Position{Index: index, Term: entry.Term, Time: entry.AppendedAt}
		if from != p.sources[0] {
			p.summary.Filled[from.dir]++
		}
	}
	return nil
}

func (p *Plan) checkDevice() error {
	copying, err := replsync.CopyUnfinished(p.cfg.Dir, p.cfg.Device, p.summary.Kept.Index)
	if copying {
		return errors.New(errors.KindCorrupt, "node %s was copying from another node and does not hold everything: cut "+
			"another member's log, and give this one with --fill-from", p.summary.Node)
	}
	return err
}

// findLoss describes the entries after the kept ones.
func (p *Plan) findLoss() error {
	s := &p.summary
	s.Newest = s.Kept
	for _, index := range slices.Sorted(maps.Keys(p.history.newest)) {
		if index <= s.Kept.Index {
			continue
		}
		entry, _, err := p.sources.read(index, p.history.newest[index])
		if err != nil {
			return err
		}
		s.Newest = cutplan.Position{Index: index, Term: entry.Term, Time: entry.AppendedAt}
		if cmd, err := blockstore.DecodeCommand(entry.Data); err == nil {
			p.countLost(&cmd)
		}
	}
	for _, source := range p.sources {
		s.Newest.Index = max(s.Newest.Index, source.unreadableEnd())
	}
	if s.Obstacle == nil && s.Newest.Index > s.Kept.Index {
		s.Obstacle = errors.New(errors.KindCorrupt, "log entry %d is damaged or missing", s.Kept.Index+1)
	}
	lostEnd := p.checkEnds()
	s.IsEndLost = lostEnd != nil
	s.Obstacle = cmp.Or(s.Obstacle, lostEnd)
	state := p.replay.state
	canSnapshot := state.Features().Has(blockstore.FeatureSnapshots) && len(state.Snapshots()) < blockstore.SnapshotsMax
	if s.Obstacle != nil && canSnapshot {
		s.Snapshot = fmt.Sprint("after-cut-", s.Kept.Index)
	}
	return nil
}

// checkEnds fails if every log may have had entries after those that it shows.
func (p *Plan) checkEnds() (first error) {
	for _, s := range p.sources {
		err := raftlog.CheckEnd(s.dir)
		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
	}
	return first
}

func (p *Plan) countLost(cmd *blockstore.Command) {
	loss, state := &p.summary.Loss, p.replay.state
	switch cmd.Kind {
	case blockstore.CmdWrite:
		loss.Writes++
		name := "a later session"
		if writer, ok := state.Writer(cmd.Writer); ok {
			name = writer.Name
		}
		if !slices.Contains(loss.Sessions, name) {
			loss.Sessions = append(loss.Sessions, name)
		}
	case blockstore.CmdTakeInodes:
		p.lostInodes += min(cmd.Count, blockstore.TakeInodesMax)
	case blockstore.CmdChangeCatalog:
		loss.CatalogChanges++
	case blockstore.CmdCreateSnapshot:
		loss.CreatedSnapshots = append(loss.CreatedSnapshots, cmd.Name)
	case blockstore.CmdDeleteSnapshot:
		for _, snapshot := range state.Snapshots() {
			if snapshot.View == blockstore.View(cmd.Value) {
				loss.RemovedSnapshots = append(loss.RemovedSnapshots, snapshot.Name)
			}
		}
	}
}
