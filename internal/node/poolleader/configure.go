package poolleader

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/base/retry"
	"dfs/internal/node/upgrade"
	"dfs/internal/pool/placement"
	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
	"dfs/internal/wire/poolpb"
)

const (
	defaultCopies           = 3
	defaultHealAfterSeconds = 600
	healAfterDaysMax        = 365
)

// change runs one command of the operator at a time, on a proven leader that has heard from the nodes.
func (s adminService) change(ctx context.Context,
	command func(*term) (notes []string, err error)) (*poolpb.ChangeResponse, error) {
	t, err := s.settled(ctx, silentAfter)
	if err != nil {
		return nil, err
	}
	if err := t.changing.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer t.changing.Release(1)
	if err := t.Replica.ProveLeadership(ctx); err != nil {
		return nil, err
	}
	defer chans.Wake(t.wake)
	notes, err := command(t)
	return &poolpb.ChangeResponse{Notes: notes}, err
}

// Configure implements poolpb.PoolAdminServer.
func (s adminService) Configure(ctx context.Context, in *poolpb.ConfigureRequest) (*poolpb.ChangeResponse, error) {
	if in.Copies != 0 && (in.Copies < table.CopiesMin || in.Copies > table.CopiesMax) {
		return nil, errors.New(errors.KindInvalid, "the pool keeps %d to %d copies, not %d", table.CopiesMin,
			table.CopiesMax, in.Copies)
	}
	if in.HealAfterSeconds > healAfterDaysMax*24*3600 {
		return nil, errors.New(errors.KindInvalid, "--heal-after is at most %d days", healAfterDaysMax)
	}
	return s.change(ctx, func(t *term) ([]string, error) { return t.configure(ctx, in) })
}

func (t *term) configure(ctx context.Context, in *poolpb.ConfigureRequest) ([]string, error) {
	tab, disks := t.survey()
	next := table.Settings{Copies: cmp.Or(int(in.Copies), tab.Copies, defaultCopies),
		HealAfterSeconds: cmp.Or(in.HealAfterSeconds, tab.HealAfterSeconds, defaultHealAfterSeconds)}
	switch {
	case !enabled(tab) && !in.Enable:
		return nil, errNotEnabled()
	case !enabled(tab):
		if err := t.checkMembers(ctx); err != nil {
			return nil, err
		}
	case in.Enable && next != tab.Settings:
		return nil, errors.New(errors.KindExist, "the pool is enabled already, with other settings: "+
			"run dfs pool set --copies %d --heal-after %ds", next.Copies, next.HealAfterSeconds)
	}
	for began := time.Now(); next.Copies > tab.Copies; tab, disks = t.survey() { // a new disk's report may be on its way
		err := checkCopies(tab, disks, next.Copies)
		if err == nil {
			break
		}
		if time.Since(began) > lateAfter || retry.Sleep(ctx, roundPause) != nil {
			return nil, err
		}
	}
	changes := []table.Change{table.SetCluster{ID: t.Replica.ClusterID()}, table.SetSettings(next)}
	if !enabled(tab) {
		if err := t.activate(ctx); err != nil {
			return nil, err
		}
		tab, _ = t.survey()
		for _, n := range tab.Nodes {
			changes = append(changes, table.SetNode(n))
		}
		for _, d := range tab.Disks {
			changes = append(changes, table.SetDisk(d))
		}
		changes = append(changes, table.Forget{Disks: tab.Forgotten})
	}
	return t.settingsNotes(next, in.Enable), t.commit(ctx, blockstore.Session{}, changes...)
}

// nodeSizes returns the blocks of each node's working disks, without those that are draining.
func nodeSizes(tab *table.Table, disks conditions) map[string]uint64 {
	sizes := map[string]uint64{}
	for _, d := range tab.Disks {
		if disks[d.ID].Working && d.State != table.DiskDraining {
			sizes[d.Node] += minus(disks[d.ID].Size, disks[d.ID].Size/marginFraction)
		}
	}
	return sizes
}

func checkCopies(tab *table.Table, disks conditions, copies int) error {
	sizes := nodeSizes(tab, disks)
	if len(sizes) < copies {
		advice := "run dfs disk add DIR on more nodes"
		if len(sizes) >= table.CopiesMin {
			advice += fmt.Sprintf(", or use --copies %d", len(sizes))
		}
		return errors.New(errors.KindInvalid, "%d copies need %d nodes with working disks, and the cluster has %d: %s",
			copies, copies, len(sizes), advice)
	}
	usable := placement.Usable(sizes, copies) / slot.Blocks * slot.PieceBytes
	if used := (tab.LiveBlocks + tab.DroppedBlocks) * slot.BlockSize; used > usable {
		return errors.New(errors.KindNoSpace, "with %d copies the disks have room for %s, and the pool holds %s: "+
			"run dfs disk add DIR first", copies, parse.SizeText(usable), parse.SizeText(used))
	}
	return nil
}

// checkMembers names the member that cannot have a pool.
func (t *term) checkMembers(ctx context.Context) (err error) {
	members := t.Replica.MemberFeatures(ctx)
	if len(members) == 1 {
		return errors.New(errors.KindInvalid, "a cluster of one node cannot have a pool, because all files depend on "+
			"that node's store: add members first, or put --data on a mirror (see \"One box\" in docs/guides/pool.md)")
	}
	for _, m := range members {
		if m.Version == "" {
			return errors.New(errors.KindBusy, "node %s does not reply, so it may be too old for the pool: start it first", m.ID)
		} else if !m.Features.Has(blockstore.FeaturePool) {
			return errors.New(errors.KindBusy, "node %s runs dfs %s, which has no pool: upgrade it first", m.ID, m.Version)
		}
	}
	t.Replica.View(func(s *blockstore.State, _ uint64) { err = s.Require(blockstore.SupportedFeatures) })
	return err
}

// activate activates the feature, if every member and session supports it.
func (t *term) activate(ctx context.Context) error {
	for began := time.Now(); ; {
		err := t.activateForSessions(ctx)
		if !errors.Is(err, errors.KindAgain) || time.Since(began) > lateAfter || retry.Sleep(ctx, roundPause) != nil {
			return err
		}
	}
}

func (t *term) activateForSessions(ctx context.Context) error {
	sessions, err := t.Sessions.Sessions()
	if err != nil {
		return err
	}
	last, err := upgrade.CheckSessions(sessions, blockstore.FeaturePool)
	if err != nil {
		return err
	}
	return t.Replica.ActivateFeatures(ctx, blockstore.FeaturePool, last)
}

func (t *term) settingsNotes(s table.Settings, enabling bool) (notes []string) {
	voters := 0
	for _, m := range t.Replica.Members() {
		if m.Voter {
			voters++
		}
	}
	if tolerated := (voters - 1) / 2; s.Copies-1 < tolerated {
		notes = append(notes, fmt.Sprintf("the voters survive the loss of %d nodes, but large files with %d copies "+
			"survive only the loss of %d", tolerated, s.Copies, s.Copies-1))
	}
	if enabling && len(t.Snapshots()) > 0 {
		notes = append(notes, "existing snapshots keep the store's blocks of moved files, until those snapshots are removed")
	}
	return notes
}

// Resume implements poolpb.PoolAdminServer.
func (s adminService) Resume(ctx context.Context, _ *poolpb.ResumeRequest) (*poolpb.ChangeResponse, error) {
	return s.change(ctx, func(t *term) ([]string, error) {
		tab, _ := t.survey()
		if !enabled(tab) {
			return nil, errNotEnabled()
		}
		if _, stopped := t.collector.Status(); stopped == "" && !tab.Recovered {
			return []string{"the pool was not stopped"}, nil
		}
		t.collector.Resume()
		return nil, t.Propose(ctx, table.Resume{})
	})
}
