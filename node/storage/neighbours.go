package storage

import (
	"slices"

	"dfs/internal/client/backupjob"
	"dfs/internal/wire/poolpb"
)

// StoreDrives names the drives below the node's data directory. It returns none if dfs cannot tell.
func (s *Service) StoreDrives() []string { return s.opt.Machine.Drives(s.opt.Data) }

// DriveSharer returns the value of backupjob.Job.SharesDriveWith for a directory of this machine.
func (s *Service) DriveSharer(dir string) string {
	names := s.opt.Machine.Drives(dir)
	isBelowDir := func(name string) bool { return slices.Contains(names, name) }
	if slices.ContainsFunc(s.StoreDrives(), isBelowDir) {
		return backupjob.TheStore
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drives {
		if health, _ := d.health(); health == poolpb.Health_HEALTH_OK && slices.ContainsFunc(d.keeper.driveNames, isBelowDir) {
			return d.path
		}
	}
	return ""
}
