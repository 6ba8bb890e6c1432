package save

import (
	"context"
	"maps"
	"slices"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/blockstore"
	"dfs/internal/base/errors"
)

// Admit gives KindForeign if a run without Options.AllowForeign would. It changes nothing.
func Admit(ctx context.Context, c backup.Cluster, to *repo.Repository) (err error) {
	r := &run{cluster: c, repo: to}
	if r.snapshots, err = c.Logical().Snapshots(ctx); err != nil {
		return err
	}
	if r.inventory, err = to.List(ctx, format.KindRoot); err != nil {
		return err
	}
	if err := r.inventory.Enrol(ctx); err != nil {
		return err
	}
	return r.admit(ctx)
}

// admit finds the series that this cluster continues. The newest backup must be in one of them, unless the repository
// has a backup of this cluster already. The state must then include that backup.
func (r *run) admit(ctx context.Context) (err error) {
	r.continued = map[string]bool{r.cluster.ID: true}
	for cluster, members := range r.inventory.Manifest.Series() {
		if cluster == "" || cluster == r.cluster.ID {
			continue
		}
		if r.continued[cluster], err = r.descendsFromAll(ctx, cluster, members); err != nil {
			return err
		}
	}
	var own, newest format.Member
	for _, b := range r.inventory.Manifest.Members {
		if b.Cluster == r.cluster.ID {
			own = b
		} else if b.Cluster != "" {
			newest = b
		}
	}
	switch {
	case r.AllowForeign:
		return nil
	case own.Cluster != "":
		return r.checkNotRolledBack(ctx, own)
	case newest.Cluster == "" || r.continued[newest.Series]:
		return nil
	}
	return r.refusal(newest)
}

// checkNotRolledBack refuses a state from before the cluster's own last backup. That backup may have the only copy of
// newer files, and a prune would prefer the new one.
func (r *run) checkNotRolledBack(ctx context.Context, last format.Member) error {
	if r.hasSnapshot(last.Snapshot) {
		return nil
	}
	origin, err := backup.Origin(ctx, r.cluster.Runs, r.cluster.ID)
	if isRolledBack := origin > 0 && origin < last.Snapshot.View; err != nil || !isRolledBack {
		return err
	}
	return errors.New(errors.KindForeign, "backup %d of %s is newer than this cluster's state, as after a rollback of "+
		"its disk. First get the files that you need, with dfs backup extract or dfs restore. Then add --allow-foreign, "+
		"after which a prune may remove that backup", last.Name.Number, last.Name.Time().Format("2006-01-02 15:04"))
}

// descendsFromAll reports whether the state includes every backup that another cluster has made in its series.
// If those were all forgotten, the maker of the newest remaining backup takes that cluster's place.
func (r *run) descendsFromAll(ctx context.Context, cluster string, members []format.Member) (bool, error) {
	if !slices.ContainsFunc(members, func(b format.Member) bool { return b.Cluster == cluster }) {
		cluster = members[len(members)-1].Cluster
	}
	var latest archive.Point
	for _, b := range members {
		if b.Cluster == cluster && b.Snapshot.View > latest.View {
			latest = b.Snapshot
		}
	}
	if r.hasSnapshot(latest) { // a recovered cluster keeps its snapshots
		return true, nil
	}
	origin, err := backup.Origin(ctx, r.cluster.Runs, cluster)
	return origin > 0 && origin >= latest.View, err
}

func (r *run) hasSnapshot(p archive.Point) bool {
	return slices.ContainsFunc(r.snapshots, func(s blockstore.Snapshot) bool { return archive.PointOf(s) == p })
}

func (r *run) refusal(newest format.Member) error {
	restore := "restore"
	if len(r.repo.Recipients.Texts()) > 0 {
		restore += " --identity backup.key"
	}
	return errors.New(errors.KindForeign, "backup %d of %s is of another file system, or newer than this cluster's "+
		"state. To back up beside it, add --allow-foreign. To get its files back into an empty cluster, run: %s",
		newest.Name.Number, newest.Name.Time().Format("2006-01-02 15:04"), r.repo.Command(restore))
}

// enrol adds a new backup to the manifest. The backups that it continues join its series. If a trial restore has taken
// that series over meanwhile, they include all up to this cluster's last one there.
func (r *run) enrol(ctx context.Context, name format.Name, root *format.Root) error {
	m := &r.inventory.Manifest
	m.Ensure(name).Describe(root)
	r.result.Foreign = nil
	continued := maps.Clone(r.continued)
	for i, b := range slices.Backward(m.Members) {
		if b.Cluster == r.cluster.ID {
			continued[b.Series] = true
		}
		switch {
		case continued[b.Series]:
			m.Members[i].Series = r.cluster.ID
		case b.Series != "":
			r.result.Foreign = append(r.result.Foreign, b.Name)
		}
	}
	if err := r.inventory.SaveManifest(ctx, r.lock); err != nil {
		return err
	}
	// All repositories share the origin, so a backup of an older snapshot must not lower it.
	if origin, err := backup.Origin(ctx, r.cluster.Runs, r.cluster.ID); err != nil || origin <= root.Header.Snapshot.View {
		backup.RecordOrigin(ctx, r.cluster.Runs, root.Header, r.Reporter)
	}
	return nil
}
