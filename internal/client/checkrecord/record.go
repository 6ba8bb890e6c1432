// Package checkrecord defines the schedule of a cluster's own checks, and the last results of fsck and compare. A Record
// is one entry of the catalog. It holds no file name, and its times are on the leader's clock.
package checkrecord

import (
	"slices"
	"time"

	"dfs/internal/base/hostfile/jsonfile"
)

// The key of the record in the catalog, and its frame; see package jsonfile.
const (
	Key     = "check/record"
	Magic   = "dfs-check-record"
	Version = 1
)

// Record is the schedule with the results.
type Record struct {
	Schedule Schedule `json:"schedule"`
	Fsck     Fsck     `json:"fsck"`
	Compare  Compare  `json:"compare"`
}

// Fsck is the result of the last fsck of the present state, scheduled or not.
type Fsck struct {
	Attempts
	Ended    time.Time `json:"ended,omitzero"`
	Index    uint64    `json:"index,omitempty"` // of the log, at which the file system was checked
	Problems uint64    `json:"problems"`
	First    string    `json:"first,omitempty"` // the kind of the first problem

	// SoundIndex and SoundAt are the Index and Ended of the newest fsck without a problem.
	SoundIndex uint64    `json:"sound_index,omitempty"`
	SoundAt    time.Time `json:"sound_at,omitzero"`
}

// Compare is the result of the last whole comparison, scheduled or not.
type Compare struct {
	Attempts
	Findings
	Ended time.Time `json:"ended,omitzero"`
	Pass  Pass      `json:"pass,omitzero"`
}

// Pass is a scheduled comparison that has not reached the last chunk.
type Pass struct {
	Findings
	After *Chunk `json:"after,omitempty"` // the last chunk that was compared
}

// Chunk is a blockstore.ChunkID.
type Chunk struct {
	VDisk uint64 `json:"vdisk"`
	Chunk uint64 `json:"chunk"`
}

// Findings sums up the differences that a comparison has left.
type Findings struct {
	Chunks   uint64   `json:"differing_chunks"`
	State    bool     `json:"state_differs"`
	Outvoted []string `json:"outvoted,omitempty"`
	// Tied forbids a repair: a difference has no majority, or no member is in every majority.
	Tied bool `json:"tied,omitempty"`
	// Unsettled counts the chunks that were written too often to be compared, or have a block without a good copy.
	Unsettled uint64 `json:"unsettled_chunks,omitempty"`
}

// Differs reports whether the replicas differ.
func (f Findings) Differs() bool { return f.Chunks > 0 || f.State }

// Plus returns the findings of two parts of a comparison together.
func (f Findings) Plus(other Findings) Findings {
	outvoted := slices.Concat(f.Outvoted, other.Outvoted)
	slices.Sort(outvoted)
	return Findings{Chunks: f.Chunks + other.Chunks, State: f.State || other.State, Outvoted: slices.Compact(outvoted),
		Tied: f.Tied || other.Tied, Unsettled: f.Unsettled + other.Unsettled}
}

// Decode returns the record in a document, or an error.
func Decode(document []byte) (r Record, _ error) {
	if err := jsonfile.Decode(document, Magic, Version, &r); err != nil {
		return Record{}, err
	}
	return r, r.Schedule.Validate()
}
