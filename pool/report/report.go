// Package report is the pool's status, as the leader sends it and the commands print it with --json.
package report

import "time"

// OldStore describes a store that is older than its pool. It is also the EraseProblem of the disks.
const OldStore = "the pool's disks hold data that this store does not know"

// Pool is the status of the pool. Its sizes count file data once, without copies.
type Pool struct {
	Enabled          bool   `json:"enabled"`
	Copies           int    `json:"copies"`
	Parity           int    `json:"parity,omitempty"` // 0 with whole copies; otherwise Copies is one more
	HealAfterSeconds uint64 `json:"heal_after_seconds"`
	Writable         bool   `json:"writable"`
	Settling         bool   `json:"settling"` // the leader is new, and some nodes have not reported yet
	Idle             bool   `json:"idle"`     // nothing is left to move, heal, convert, rebalance or free

	// Home is the node across whose disks the pool lies. It is empty in a pool across boxes.
	Home string `json:"home,omitempty"`
	// Switching is set from a change of Home until all data is converted.
	Switching bool `json:"switching,omitempty"`
	// SurvivesDisks is how many more disks may fail without a loss.
	SurvivesDisks int `json:"survives_disks"`
	// MirroredStore is the member whose store lies on a mirror, by its owner's word.
	MirroredStore string `json:"mirrored_store,omitempty"`
	// UnmirroredDrive is the kernel's name of the drive, if MirroredStore is the only member and its store lies on one drive.
	UnmirroredDrive string `json:"unmirrored_drive,omitempty"`
	// Standby is nil unless the leader is the only voter.
	Standby *Standby `json:"standby,omitempty"`
	// MissesOldStore is always false.
	MissesOldStore bool `json:"misses_old_store"`

	UsedBytes      uint64 `json:"used_bytes"`
	AvailableBytes uint64 `json:"available_bytes"`
	SnapshotBytes  uint64 `json:"snapshot_bytes"` // the part of UsedBytes that only snapshots hold
	ReleasedBytes  uint64 `json:"released_bytes"` // the part of UsedBytes that df counts as free already
	OwedBytes      uint64 `json:"owed_bytes"`     // promised by fallocate beyond the room of the working disks
	Segments       int    `json:"segments"`

	// StandbyLimitsStore says that the store's capacity is what the standby's disk can hold.
	StandbyLimitsStore bool `json:"standby_limits_store,omitempty"`
	// SharedBytes is the store's room for large files that the standby's disk loses as the pool fills.
	SharedBytes uint64 `json:"shared_bytes,omitempty"`

	Layouts    []Layout `json:"layouts,omitempty"`     // the widest first; none in a pool of whole copies
	SavedBytes uint64   `json:"saved_bytes,omitempty"` // on the disks, against whole copies that are as safe

	// What remains of lost data after its files were repaired or restored. The leader finds it with some delay.
	DamagedSnapshots []string `json:"damaged_snapshots,omitempty"` // with some of Safety.UnusedLostBytes, oldest first
	ZeroedFiles      int      `json:"zeroed_files,omitempty"`      // in which a repair has put zeros in place of lost data
	ZeroedProblem    string   `json:"zeroed_problem,omitempty"`    // why the list of those files is unreadable, and the remedy

	Safety Safety `json:"safety"`
	Work   Work   `json:"work"`
	Nodes  []Node `json:"nodes"`
}

// IsStoreOld reports whether the pool erases nothing, because its disks are newer than the store.
func IsStoreOld(p *Pool) bool { return p.Safety.NewerDisk != "" }

// Layout is the data that has one number of data shards, and of spare shards. One data shard means whole copies.
type Layout struct {
	Data      int    `json:"data"`
	Spare     int    `json:"spare"`
	Absent    int    `json:"absent,omitempty"` // shards that a read needs, and that no disk has
	Bytes     uint64 `json:"bytes"`
	DiskBytes uint64 `json:"disk_bytes"` // of all shards
}

// Safety says what the data is exposed to.
type Safety struct {
	Survives         int    `json:"survives"`          // how many more nodes or disks may fail without a loss
	DegradedSegments int    `json:"degraded_segments"` // with too few complete copies on working disks
	UnreachableBytes uint64 `json:"unreachable_bytes"` // only on disks that do not work now
	LostBytes        uint64 `json:"lost_bytes"`        // on no disk
	Recovered        bool   `json:"recovered"`         // nothing is freed until the operator resumes the pool
	Stopped          string `json:"stopped,omitempty"` // why the collector has stopped

	// NewerDisk is the id of a disk with data that the store does not know. Nothing is erased while it is set.
	NewerDisk string `json:"newer_disk,omitempty"`

	// DamagedBytes are in pieces that cannot be rebuilt, although every block that a file or a snapshot uses is readable.
	DamagedBytes uint64 `json:"damaged_bytes,omitempty"`

	// The parts of LostBytes and UnreachableBytes that no current file uses.
	UnusedLostBytes        uint64 `json:"unused_lost_bytes,omitempty"`
	UnusedUnreachableBytes uint64 `json:"unused_unreachable_bytes,omitempty"`
}

// FilesLackData reports whether a current file uses lost data.
func (s Safety) FilesLackData() bool { return s.LostBytes > s.UnusedLostBytes }

// FilesAwaitData reports whether a current file uses unreachable data.
func (s Safety) FilesAwaitData() bool { return s.UnreachableBytes > s.UnusedUnreachableBytes }

// Work is what the pool has left to do.
type Work struct {
	MoveBytes      uint64 `json:"move_bytes"` // from the store to the pool
	HealBytes      uint64 `json:"heal_bytes"`
	RebalanceBytes uint64 `json:"rebalance_bytes"` // draining included
	FreeBytes      uint64 `json:"free_bytes"`
	ConvertBytes   uint64 `json:"convert_bytes,omitempty"` // that are to get another layout

	HealStartsInSeconds uint64 `json:"heal_starts_in_seconds"` // while the leader waits for a silent node
	HealSeconds         uint64 `json:"heal_seconds"`           // an estimate; 0 if there is none yet
	Blocked             string `json:"blocked,omitempty"`      // why healing or draining cannot finish
	// BlockingSnapshot is the newest snapshot that keeps a damaged piece, if that is why healing is Blocked.
	BlockingSnapshot string `json:"blocking_snapshot,omitempty"`

	AwaitDiskBytes        uint64 `json:"await_disk_bytes,omitempty"`         // that lack shards, and that narrowing would rewrite
	NarrowStartsInSeconds uint64 `json:"narrow_starts_in_seconds,omitempty"` // 0 if narrowing does not start by itself

	MoveWaits    string `json:"move_waits,omitempty"`    // why MoveBytes, or the rest of mostly unused slots, do not move now
	FreeWaits    string `json:"free_waits,omitempty"`    // why FreeBytes are not freed now
	HealWaits    string `json:"heal_waits,omitempty"`    // why healing waits, if it is not Blocked
	ConvertWaits string `json:"convert_waits,omitempty"` // why some data is not converted now
}

// Node is a storage node, or a member with disks.
type Node struct {
	ID            string `json:"id"`
	Address       string `json:"address"`
	Storage       bool   `json:"storage"`
	Version       string `json:"version,omitempty"`
	Up            bool   `json:"up"`
	SilentSeconds uint64 `json:"silent_seconds"`
	Disks         []Disk `json:"disks"`

	// MissesOldStore is always false.
	MissesOldStore bool `json:"misses_old_store,omitempty"`
}

// DiskState is a disk's state in one word.
type DiskState string

// The states of a disk.
const (
	OK       DiskState = "ok"
	Full     DiskState = "full"
	Draining DiskState = "draining"
	Drained  DiskState = "drained"
	Offline  DiskState = "offline" // its node is silent
	Missing  DiskState = "missing"
	Failed   DiskState = "failed"
	Hanging  DiskState = "hanging"
	Locked   DiskState = "locked"  // it is encrypted, and its node has not got the key
	Refused  DiskState = "refused" // of another node or cluster, or a clone
)

// Encryption says how a disk is protected.
type Encryption string

// The kinds of protection.
const (
	Encrypted Encryption = "encrypted"
	Admitted  Encryption = "admitted" // not encrypted by dfs, with the operator's consent
	Plain     Encryption = "plain"    // from before encryption was enabled
)

// Disk is a pool disk. Its sizes are those on the disk.
type Disk struct {
	ID            string    `json:"id"`
	Path          string    `json:"path"`
	State         DiskState `json:"state"`
	Problem       string    `json:"problem,omitempty"`
	SizeBytes     uint64    `json:"size_bytes"`
	UsedBytes     uint64    `json:"used_bytes"`
	Segments      int       `json:"segments"`
	SharesStore   bool      `json:"shares_store"`
	PulledBytes   uint64    `json:"pulled_bytes"`   // since its node started
	RepairedSlots uint64    `json:"repaired_slots"` // likewise
	Scrubbed      time.Time `json:"scrubbed,omitzero"`

	// ErasableBytes are deleted data that the disk keeps for a while. They count as free, and are no part of UsedBytes.
	ErasableBytes uint64 `json:"erasable_bytes,omitempty"`
	EraseProblem  string `json:"erase_problem,omitempty"` // why the disk cannot erase other deleted data

	// Slow is no State, because an older client takes a disk in an unknown state for missing.
	Slow                bool   `json:"slow,omitempty"`
	WriteBytesPerSecond uint64 `json:"write_bytes_per_second,omitempty"` // only of a slow disk

	// Waiting is set for an empty disk outside the pool's Home. It takes no data.
	Waiting bool `json:"waiting,omitempty"`
	// Of a working disk of the pool's Home: the id of another disk on the same drive, or that dfs cannot tell.
	SharesDriveWith string `json:"shares_drive_with,omitempty"`
	DriveUnknown    bool   `json:"drive_unknown,omitempty"`

	// Checking is set while the leader may not know all that a working disk holds, as after the disk was added or opened.
	Checking bool `json:"checking,omitempty"`

	Model         string `json:"model,omitempty"` // of the drive, as of the last time that the disk worked
	Serial        string `json:"serial,omitempty"`
	UnknownToNode bool   `json:"unknown_to_node,omitempty"` // it is missing because its node's data directory is new

	// Encryption is empty in a cluster without encryption, and for a disk that the leader has not heard of in its term.
	Encryption Encryption `json:"encryption,omitempty"`
	// Recovery is the public half of the recovery key that opens an encrypted disk. It is empty if the wrap is damaged.
	Recovery string `json:"recovery,omitempty"`
}
