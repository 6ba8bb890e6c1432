package snaprestore

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"dfs/fs/restoring"
)

// victim is a present file that a restore replaces, rewrites or removes.
type victim struct {
	ino  uint64
	path string
}

// noteVictim does nothing outside a rehearsal, or for the number 0.
func (r *Restorer) noteVictim(ino uint64, path string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.need != nil && ino != 0 {
		r.victims = append(r.victims, victim{ino, path})
	}
}

// checkClosed refuses the whole restore if one of the rehearsal's victims is open. To skip only that file would leave
// an app's folder with files of two times. A dry run does not ask, because the question takes locks from absent mounts.
func (r *Restorer) checkClosed(ctx context.Context) error {
	if r.isDryRun() || r.opt.ReplacesOpen {
		return nil
	}
	isOpen := make([]bool, len(r.victims))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	for i, v := range r.victims {
		group.Go(func() (err error) {
			isOpen[i], err = r.live.IsOpen(ctx, v.ino)
			return err
		})
	}
	if err := group.Wait(); err != nil || !slices.Contains(isOpen, true) {
		return err
	}
	return fmt.Errorf("%q would be replaced or removed, but %w, and would lose its next writes\n"+
		"stop that program, which may run on another machine; to go on anyway, add --replace-open",
		r.victims[slices.Index(isOpen, true)].path, restoring.ErrOpen)
}
