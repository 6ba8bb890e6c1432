package report

// StandbyState is the state of a lone voter's standby in one word.
type StandbyState string

// The states of a standby.
const (
	StandbyOff      StandbyState = "off"      // by the owner's choice
	StandbyMissing  StandbyState = "missing"  // there is none, and no disk can take one
	StandbyBuilding StandbyState = "building" // the first one is not whole yet
	// StandbyCatchingUp is whole and gets the log, but may lack acknowledged changes.
	StandbyCatchingUp StandbyState = "catching_up"
	// StandbyFollowing is whole and gets the log. It has each acknowledged change, unless FastCommits is set.
	StandbyFollowing StandbyState = "following"
	// StandbyStopped is one that has worked, and makes no progress. A disk that needs space erases data that it points to.
	StandbyStopped StandbyState = "stopped"
)

// StandbySilenceSeconds is how long a standby may make no progress. Then it releases the writers, and degrades the cluster.
const StandbySilenceSeconds = 30

// IsWhole reports whether a standby would give the files back, if not their last changes.
func (s StandbyState) IsWhole() bool {
	return s == StandbyCatchingUp || s == StandbyFollowing || s == StandbyStopped
}

// Standby describes the replica of a lone voter's store on one of its pool disks.
type Standby struct {
	State StandbyState `json:"state"`
	// Disk and Path name the standby's pool disk. They are empty if the standby is off or missing.
	Disk string `json:"disk,omitempty"`
	Path string `json:"path,omitempty"`
	// LagSeconds is the age of the oldest change that a whole standby lacks. If that is unknown, it is StoppedSeconds.
	LagSeconds     uint64 `json:"lag_seconds"`
	StoppedSeconds uint64 `json:"stopped_seconds,omitempty"` // without progress, since the node's start at most
	// FastCommits says that acknowledgements do not wait for the standby, by the owner's choice or because of a mirror.
	FastCommits bool `json:"fast_commits,omitempty"`
	// MovingTo is the path of the disk on which a replacement of a whole standby is being built.
	MovingTo string `json:"moving_to,omitempty"`
	// RoomBytes is what the standby's disk withholds from the pool. For a missing one, it is about what it would need.
	RoomBytes uint64 `json:"room_bytes,omitempty"`
	// Problem says why the standby is missing or has stopped, or why it cannot move.
	Problem string `json:"problem,omitempty"`
	// AdoptCommand is set while a standby is newer than the store. It replaces the store by that standby.
	AdoptCommand string `json:"adopt_command,omitempty"`
}
