package storage

import (
	"slices"

	"dfs/internal/wire/poolpb"
	"dfs/pool/disk"
	"dfs/pool/slot"
)

// DiskInfo describes one of the node's disks, for the choice of the standby's disk.
type DiskInfo struct {
	ID   slot.DiskID
	Path string
	// Disk is nil unless the disk works, and the leader has accepted it.
	Disk             *disk.Disk
	Draining         bool
	SharesStoreDrive bool
	// ErasableBytes are deleted data, which the disk erases when it needs the space.
	ErasableBytes uint64
}

// DiskInfos lists the node's disks, from memory. It takes the result of StoreDrives.
func (s *Service) DiskInfos(storeDrives []string) (infos []DiskInfo) {
	isBelowStore := func(name string) bool { return slices.Contains(storeDrives, name) }
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drives {
		if d.id == 0 || d.refusal != "" {
			continue
		}
		info := DiskInfo{ID: d.id, Path: d.path}
		if health, _ := d.health(); health == poolpb.Health_HEALTH_OK && d.keeper.isListed() {
			info.Disk = d.keeper.disk
			info.ErasableBytes, _ = d.keeper.erasable()
			info.Draining = d.keeper.isDraining()
			info.SharesStoreDrive = info.Disk.SharesStore || slices.ContainsFunc(d.keeper.driveNames, isBelowStore)
		}
		infos = append(infos, info)
	}
	return infos
}

func (k *keeper) isDraining() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.draining
}
