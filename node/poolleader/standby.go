package poolleader

import (
	"context"
	"maps"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/node/upgrade"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// PlaceStandby implements poolpb.PoolAdminServer.
func (s adminService) PlaceStandby(ctx context.Context, in *poolpb.PlaceStandbyRequest) (*poolpb.ChangeResponse, error) {
	return s.change(ctx, func(t *term) ([]string, error) {
		if t.Standbys == nil {
			return nil, errors.New(errors.KindNotSupported, "the leader was not started by dfs server, so it keeps no standby")
		}
		if err := t.Activator.Activate(ctx, upgrade.Request{Features: blockstore.FeatureCatalog, DryRun: in.DryRun}); err != nil {
			return nil, err
		}
		return t.Standbys.Set(ctx, in)
	})
}

// MarkOld is standby.Options.MarkOld.
func (l *Leader) MarkOld(ctx context.Context, disk slot.DiskID, written time.Time) error {
	t, err := l.current(ctx)
	if err != nil {
		return err
	}
	newer := &newerDisk{id: disk, shows: slot.Timeline(written.Unix())}
	t.view(func(tab *table.Table, _ uint64) { newer.compared = tab.Timeline })
	return t.markOld(ctx, newer)
}

// eraseLimit must follow the view of the table that the reply has. Otherwise a standby could begin in between, below
// the reply's stamp.
func (t *term) eraseLimit() *poolpb.EraseLimit {
	if t.Standbys == nil {
		return nil
	}
	return t.Standbys.EraseLimit()
}

func (t *term) describeStandby(out *report.Pool) {
	if t.Standbys == nil {
		return
	}
	out.Standby = t.Standbys.Status()
	out.StandbyLimitsStore = t.Standbys.LimitsStore()
	if s := out.Standby; s != nil && (s.State == report.StandbyBuilding || s.MovingTo != "") {
		out.Idle = false
	}
}

// withFirstStandby takes the room of a standby that is still to come from the disks. It warns if none fits.
func (t *term) withFirstStandby(disks conditions) (_ conditions, notes []string) {
	if t.Standbys == nil {
		return disks, nil
	}
	id, bytes, problem := t.Standbys.Forecast()
	if problem != "" {
		return disks, []string{"warning: no disk can take a standby of the store (" + problem + "), so the names of all " +
			"files depend on the store's disk; see dfs status"}
	}
	later := maps.Clone(disks)
	if c, exists := later[id]; exists {
		c.Size = minus(c.Size, bytes/slot.BlockSize)
		later[id] = c
	}
	return later, nil
}
