package storage

import (
	"context"
	"slices"

	"dfs/internal/wire/poolpb"
	"dfs/pool/report"
)

// checkOwnDrive refuses a home node's new disk on the drive of another one. The leader would refuse it too, but only
// after the directory has got a label.
func (s *Service) checkOwnDrive(ctx context.Context, c candidate) error {
	names := c.Drives()
	isBelowCandidate := func(name string) bool { return slices.Contains(names, name) }
	isSharer := func(d *drive) bool {
		health, _ := d.health()
		isInUse := health == poolpb.Health_HEALTH_OK && d.refusal == ""
		return isInUse && slices.ContainsFunc(d.keeper.driveNames, isBelowCandidate)
	}
	if len(s.find(isSharer)) == 0 {
		return nil
	}
	if err := s.reporter.catchUp(ctx, leaderWait); err != nil { // the home or the disks may have changed just now
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.drives, isSharer); i >= 0 && s.reporter.home == s.opt.Node {
		return refusalError(c.path, report.SameDriveAs(s.drives[i].path))
	}
	return nil
}
