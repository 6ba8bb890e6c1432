package feedconn

import (
	"math"

	"dfs/internal/vocab/feed"
	"dfs/internal/wire/lockpb"
)

// ToWire encodes notices.
func ToWire(notices []feed.Notice) []*lockpb.Notice {
	list := make([]*lockpb.Notice, len(notices))
	for i, n := range notices {
		list[i] = &lockpb.Notice{Kind: uint32(n.Kind), Type: n.Type, Ino: n.Ino, At: placeToWire(n.At), To: placeToWire(n.To),
			Victim: n.Victim, Session: n.Session, Reason: []byte(n.Reason)}
	}
	return list
}

// FromWire decodes notices. An invalid one becomes a gap, so that a later version can add kinds.
func FromWire(list []*lockpb.Notice) (notices []feed.Notice) {
	for _, w := range list {
		n := feed.Notice{Kind: feed.Kind(min(w.GetKind(), math.MaxUint8)), Type: w.GetType(), Ino: w.GetIno(),
			At: placeFromWire(w.GetAt()), To: placeFromWire(w.GetTo()), Victim: w.GetVictim(), Session: w.GetSession(),
			Reason: string(w.GetReason())}
		if !n.IsValid() {
			n = feed.NewGap("a session has announced a change that this version of dfs does not understand")
		}
		notices = append(notices, n)
	}
	return notices
}

func placeToWire(p feed.Place) *lockpb.Place {
	if p == (feed.Place{}) {
		return nil
	}
	return &lockpb.Place{Dir: p.Dir, Name: []byte(p.Name)}
}

func placeFromWire(w *lockpb.Place) feed.Place {
	return feed.Place{Dir: w.GetDir(), Name: string(w.GetName())}
}
