package standby

import (
	"dfs/internal/auth/vault"
	"dfs/internal/node/storage"
	"dfs/internal/pool/disk"
	"dfs/internal/pool/slot"
	"dfs/internal/vocab/standbydir"
)

// Candidate is a disk that is about to join the pool of a lone box.
type Candidate struct {
	SizeBytes, FreeBytes    uint64 // the second is what the pool may use
	IsSSD, SharesStoreDrive bool
	Protection              vault.State
}

// Foresee returns the index of the disk that will get the first standby, or -1, and the room that the standby takes there.
func Foresee(storeBytes uint64, store vault.State, disks []Candidate) (index int, roomBytes uint64) {
	s := new(situation)
	for i, d := range disks {
		s.places = append(s.places, place{
			Site:      storage.Site{ID: slot.DiskID(i + 1), Disk: new(disk.Disk), SharesStoreDrive: d.SharesStoreDrive},
			freeBytes: d.FreeBytes, roomBytes: standbydir.RoomBytes(storeBytes, d.SizeBytes),
			isSSD: d.IsSSD, isExposed: isExposed(d.Protection, store)})
	}
	p, _ := new(fleet).choose(s, s.places)
	if p == nil {
		return -1, 0
	}
	return int(p.ID) - 1, p.roomBytes
}
