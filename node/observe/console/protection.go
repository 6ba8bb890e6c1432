package console

import (
	"slices"
	"time"

	"dfs/admin"
	"dfs/admin/protection"
	"dfs/internal/vocab/leaveout"
)

// checksView says when all data was last verified. A scrub's time is that of the store or disk that has waited longest,
// so it is zero if one has never been scrubbed.
type checksView struct {
	StoreScrub time.Time `json:"store_scrub,omitzero"`
	PoolScrub  time.Time `json:"pool_scrub,omitzero"`
	Fsck       *fsckView `json:"fsck,omitempty"` // nil if the leader has not reported it
}

type fsckView struct {
	Ended    time.Time `json:"ended,omitzero"`
	Problems uint64    `json:"problems"`
}

func (v viewer) protection(s *admin.Status) (shown []protection.Line) {
	for _, l := range s.Protection {
		l.Fact, l.Command = v.diskText(l.Fact, s.Pool), v.text(l.Command)
		if l.LeftOut != nil {
			leftOut := *l.LeftOut
			if !v.admin {
				leftOut.Paths = nil
			}
			l.Fact += ". Not protected: " + leftOut.String() + " (" + leaveout.Rule + ")"
			l.LeftOut = nil // Fact has it
		}
		shown = append(shown, l)
	}
	return shown
}

// checksOf leaves out the nodes that do not reply, and the disks that do not work.
func checksOf(s *admin.Status) (view checksView) {
	var stores, disks []time.Time
	for _, n := range s.Nodes {
		if n.Details != nil {
			stores = append(stores, n.Details.Repairs.LastScrub)
		}
	}
	if s.Pool != nil {
		for _, n := range s.Pool.Nodes {
			for _, d := range n.Disks {
				if d.State.Readable() {
					disks = append(disks, d.Scrubbed)
				}
			}
		}
	}
	view.StoreScrub, view.PoolScrub = oldest(stores), oldest(disks)
	if s.AutoCheck != nil {
		view.Fsck = &fsckView{s.AutoCheck.Fsck.Ended, s.AutoCheck.Fsck.Problems}
	}
	return view
}

func oldest(times []time.Time) time.Time {
	if len(times) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(times, time.Time.Compare)
}
