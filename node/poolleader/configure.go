package poolleader

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/wire/poolpb"
	"dfs/node/upgrade"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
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
	if err == nil && t.Standbys != nil {
		err = t.Standbys.Await(ctx) // changes of the pool's table do not wait by themselves
	}
	return &poolpb.ChangeResponse{Notes: notes}, err
}

// Arrange implements poolpb.PoolAdminServer.
func (s adminService) Arrange(ctx context.Context, in *poolpb.ArrangeRequest) (*poolpb.ArrangeResponse, error) {
	if err := checkSettings(in); err != nil {
		return nil, err
	}
	out := &poolpb.ArrangeResponse{}
	_, err := s.change(ctx, func(t *term) ([]string, error) {
		if err := t.configure(ctx, in, out); err != nil || in.DryRun {
			return nil, err
		}
		return nil, t.endImplied(ctx)
	})
	return out, err
}

func checkSettings(in *poolpb.ArrangeRequest) error {
	copies := in.Settings.GetCopies()
	switch {
	case copies != 0 && (copies < table.CopiesMin || copies > table.CopiesMax):
		return errors.New(errors.KindInvalid, "the pool keeps %d to %d copies, not %d",
			table.CopiesMin, table.CopiesMax, copies)
	case copies != 0 && in.Parity != 0:
		return errors.New(errors.KindInvalid, "--copies and --parity exclude each other")
	case in.Parity > slot.ParityMax:
		return errors.New(errors.KindInvalid, "the pool's parity is 1 or %d, not %d: to survive more failures, use --copies",
			slot.ParityMax, in.Parity)
	case poolpb.Across_name[int32(in.Across)] == "":
		return errors.New(errors.KindInvalid, "the pool lies across disks or across boxes")
	case in.On != "" && in.Across != poolpb.Across_ACROSS_DISKS:
		return errors.New(errors.KindInvalid, "--on needs --across disks")
	case in.Settings.GetHealAfterSeconds() > healAfterDaysMax*24*3600:
		return errors.New(errors.KindInvalid, "--heal-after is at most %d days", healAfterDaysMax)
	}
	return nil
}

// nextSettings keeps what the request does not name.
func nextSettings(old table.Settings, in *poolpb.ArrangeRequest) table.Settings {
	next := table.Settings{Copies: cmp.Or(old.Copies, defaultCopies), Parity: old.Parity,
		Home: old.Home, MirroredStore: old.MirroredStore,
		HealAfterSeconds: cmp.Or(in.Settings.GetHealAfterSeconds(), old.HealAfterSeconds, defaultHealAfterSeconds)}
	if copies := in.Settings.GetCopies(); copies != 0 {
		next.Copies, next.Parity = int(copies), false
	} else if in.Parity != 0 {
		next.Copies, next.Parity = 1+int(in.Parity), true
	}
	return next
}

// flagFor returns the flag that asks for the settings' redundancy.
func flagFor(s table.Settings) string {
	if s.Parity {
		return fmt.Sprintf("--parity %d", s.Spare())
	}
	return fmt.Sprintf("--copies %d", s.Copies)
}

func redundancyOf(s table.Settings) string {
	if s.Parity {
		return fmt.Sprintf("parity %d", s.Spare())
	}
	return fmt.Sprintf("%d copies", s.Copies)
}

// needs begins a sentence on what the settings need.
func needs(s table.Settings) string {
	if s.Parity {
		return redundancyOf(s) + " needs"
	}
	return redundancyOf(s) + " need"
}

// chooseSettings returns the settings that a request asks for, if they suit the cluster's members.
func (t *term) chooseSettings(tab *table.Table, in *poolpb.ArrangeRequest) (table.Settings, error) {
	old, enabling := tab.Settings, in.Settings.GetEnable()
	replaces := enabling && t.isImplied()
	if replaces {
		old = table.Settings{}
	}
	next := nextSettings(old, in)
	if !enabled(tab) && !enabling {
		return next, errNotEnabled()
	}
	next, err := t.withHome(tab, next, in)
	switch {
	case err != nil:
		return next, err
	case enabled(tab) && enabling && !replaces && next != tab.Settings:
		return next, errors.New(errors.KindExist, "the pool is enabled already, with other settings: "+
			"run dfs pool set %s --heal-after %ds%s", flagFor(next), next.HealAfterSeconds, homeFlags(tab.Settings, next))
	}
	return next, t.checkLoneMember(tab, next, in)
}

func (t *term) configure(ctx context.Context, in *poolpb.ArrangeRequest, out *poolpb.ArrangeResponse) error {
	tab, _ := t.survey()
	next, err := t.chooseSettings(tab, in)
	if err != nil {
		return err
	}
	activation := upgrade.Request{Features: featuresFor(next), StorageNodes: t.storageNodes(), DryRun: in.DryRun}
	if err := t.Activator.CheckNodes(ctx, activation); err != nil { // an old or silent node may be why nothing fits
		return err
	}
	widening := in.Parity != 0 || next.Parity && next.Home != tab.Home
	tab, disks, err := t.awaitFit(ctx, next, widening)
	if err != nil {
		return err
	}
	after, reports := withSettings(tab, next), t.currentReports()
	if next.Home != tab.Home {
		if err := reports.checkDrives(after); err != nil {
			return err
		}
		out.Notes = homeNotes(after, &reports)
	}
	if drive := t.unmirroredDrive(next.MirroredStore); drive != "" && in.GetStoreIsMirrored() {
		out.Notes = append(out.Notes, "warning: the store lies on one drive, "+drive+
			", so it has no mirror unless the hardware makes one; see dfs status")
	}
	disks, standbyNotes := t.withFirstStandby(disks)
	forecast(after, disks, out)
	out.Notes = slices.Concat(out.Notes, standbyNotes, t.settingsNotes(next, in.Settings.GetEnable()), layoutNotes(tab, after, disks))
	if in.DryRun {
		out.Notes = append(reports.moveInNotes(after, disks), out.Notes...)
	}
	if err := t.Activator.Activate(ctx, activation); err != nil || in.DryRun {
		return err
	}
	if err := t.commit(ctx, blockstore.Session{}, t.settingsChanges(next, widening)...); err != nil || !widening {
		return err
	}
	return t.narrowToListedDomains(ctx)
}

// awaitFit retries for a moment, because a new disk's report may be on its way.
func (t *term) awaitFit(ctx context.Context, next table.Settings, widening bool) (*table.Table, conditions, error) {
	for began := time.Now(); ; {
		tab, disks := t.survey()
		err := checkFit(tab, disks, next, widening)
		if err == nil || time.Since(began) > lateAfter || retry.Sleep(ctx, roundPause) != nil {
			return tab, disks, err
		}
	}
}

func (t *term) settingsChanges(next table.Settings, widening bool) []table.Change {
	changes := []table.Change{table.SetSettings(next)}
	if widening {
		changes = append(changes, table.SetWidening{On: true, For: next})
	}
	if tab, _ := t.survey(); !enabled(tab) {
		changes = append(clusterChanges(tab, t.Replica.ClusterID(), 0), changes...)
		for _, n := range tab.Nodes {
			changes = append(changes, table.SetNode(n))
		}
		for _, d := range tab.Disks {
			changes = append(changes, table.SetDisk(d))
		}
		changes = append(changes, table.Forget{Disks: tab.Forgotten})
	}
	return changes
}

func (t *term) settingsNotes(s table.Settings, enabling bool) (notes []string) {
	voters := 0
	for _, m := range t.Replica.Members() {
		if m.Voter {
			voters++
		}
	}
	if tolerated := (voters - 1) / 2; s.Copies-1 < tolerated && s.Home == "" {
		notes = append(notes, fmt.Sprintf("the voters survive the loss of %d nodes, but large files with %s "+
			"survive only the loss of %d", tolerated, redundancyOf(s), s.Spare()))
	}
	if enabling && len(t.Snapshots()) > 0 {
		notes = append(notes, "existing snapshots keep the store's blocks of moved files, until those snapshots are removed")
	}
	return notes
}

// Resume implements poolpb.PoolAdminServer.
func (s adminService) Resume(ctx context.Context, in *poolpb.ResumeRequest) (*poolpb.ChangeResponse, error) {
	return s.change(ctx, func(t *term) ([]string, error) {
		tab, _ := t.survey()
		if !enabled(tab) {
			return nil, errNotEnabled()
		}
		if _, stopped := t.collector.Status(); stopped == "" && !tab.Recovered {
			return []string{"the pool was not stopped"}, nil
		}
		var notes []string
		if tab.StoreIsOld() {
			if !in.AcceptOldStore {
				return nil, errors.New(errors.KindInvalid, "nothing was changed, because %s; see dfs status. "+
					"With --accept-old-store, this command permanently erases that data, and any standby that is newer "+
					"than the store", report.OldStore)
			}
			notes = []string{"the files are writable again, and the data that this store does not know will now be erased"}
		}
		t.collector.Resume()
		return notes, t.Propose(ctx, table.Resume{})
	})
}
