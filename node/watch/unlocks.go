package watch

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"dfs/admin"
	"dfs/blockstore"
)

const (
	// unlocksMax is enough for each two of seven members, and fits into a catalog entry beside the problems.
	unlocksMax = 42
	// sameUnlockWithin is how far apart two members may have answered one locked member.
	sameUnlockWithin = 10 * time.Second
)

// toldUnlock is an admin.Unlock in a send log. Its names are hashes, so that the log's size is bounded.
type toldUnlock struct {
	Asker string `json:"asker"` // the locked member, and its address
	By    string `json:"by"`
	Nanos int64  `json:"ns"` // Unix time
}

func toldUnlockOf(u admin.Unlock) toldUnlock {
	hash := func(words ...string) string { return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendf(nil, "%q", words))) }
	return toldUnlock{Asker: hash(u.Node, u.From), By: hash(u.By), Nanos: u.Time.UnixNano()}
}

// covers reports whether other is the same handout, or another member's reply to the same request. It does not order
// times, because a box without a clock starts each time in the past.
func (t toldUnlock) covers(other toldUnlock) bool {
	if t.By == other.By {
		return t.Asker == other.Asker && t.Nanos == other.Nanos
	}
	return t.Asker == other.Asker && time.Duration(t.Nanos-other.Nanos).Abs() <= sameUnlockWithin
}

func unlocksOf(s *admin.Status) []admin.Unlock {
	if s.Encryption == nil {
		return nil
	}
	return s.Encryption.Unlocks[:min(len(s.Encryption.Unlocks), unlocksMax)]
}

// newUnlocks returns those of a reading that the target has not been told.
func (l *sendLog) newUnlocks(reading []admin.Unlock) []admin.Unlock {
	return slices.DeleteFunc(slices.Clone(reading), func(u admin.Unlock) bool {
		return slices.ContainsFunc(l.Unlocks, toldUnlockOf(u).covers)
	})
}

// toldUnlocks records all unlocks of a reading. It keeps the earlier ones of the givers that the reading lacks, because
// those may only be cut off.
func (l *sendLog) toldUnlocks(reading []admin.Unlock) {
	var told []toldUnlock
	givers := map[string]bool{}
	for _, u := range reading {
		t := toldUnlockOf(u)
		told = append(told, t)
		givers[t.By] = true
	}
	for _, earlier := range l.Unlocks {
		if !givers[earlier.By] && len(told) < unlocksMax {
			told = append(told, earlier)
		}
	}
	l.Unlocks = told
	l.Revision++
}

// skipPastUnlocks returns the operation that keeps a new target from hearing of earlier unlocks. After an error it
// returns none, which costs one needless message.
func (w *Watcher) skipPastUnlocks(ctx context.Context, id string) []blockstore.CatalogOp {
	var isEncrypted bool
	w.Replica.View(func(s *blockstore.State, _ uint64) { isEncrypted = s.Require(blockstore.FeatureEncryption) == nil })
	if !isEncrypted {
		return nil
	}
	status, err := w.Status(ctx)
	if err != nil {
		return nil
	}
	var l sendLog
	l.toldUnlocks(unlocksOf(status))
	encoded, err := sendLogKind.Encode(l)
	if err != nil {
		return nil
	}
	return []blockstore.CatalogOp{sendLogKind.PutOp(id, encoded, blockstore.AnyVersion)}
}
