package storage

import (
	"slices"

	"dfs/internal/pool/disk"
	"dfs/internal/pool/slot"
	"dfs/internal/wire/poolpb"
)

// Site is one of the node's disks, as a place for a standby of the store.
type Site struct {
	ID   slot.DiskID
	Path string
	// Disk is nil unless the disk works, and the leader has accepted it.
	Disk             *disk.Disk
	Draining         bool
	SharesStoreDrive bool
	// ErasableBytes are deleted data, which the disk erases when it needs the space.
	ErasableBytes uint64
}

// Sites lists the node's disks, from memory. It takes the result of StoreDrives.
func (s *Service) Sites(storeDrives []string) (sites []Site) {
	isBelowStore := func(name string) bool { return slices.Contains(storeDrives, name) }
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drives {
		if d.id == 0 || d.refusal != "" {
			continue
		}
		site := Site{ID: d.id, Path: d.path}
		if health, _ := d.health(); health == poolpb.Health_HEALTH_OK && d.keeper.isListed() {
			site.Disk = d.keeper.disk
			site.ErasableBytes, _ = d.keeper.erasable()
			site.Draining = d.keeper.isDraining()
			site.SharesStoreDrive = site.Disk.SharesStore || slices.ContainsFunc(d.keeper.driveNames, isBelowStore)
		}
		sites = append(sites, site)
	}
	return sites
}

func (k *keeper) isDraining() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.draining
}
