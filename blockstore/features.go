package blockstore

import (
	"fmt"
	"math/bits"
	"strings"

	"dfs/internal/base/errors"
)

// Features is a set of formats that were added after the first release. A cluster writes such a format only once
// CmdActivateFeatures has activated it, and activation is final. The bits are stored and sent: never renumber them.
type Features uint64

// The features.
const (
	FeatureCatalog     Features = 1 << iota // the replicated key/value table
	FeatureSnapshots                        // snapshots of the whole store
	FeaturePool                             // file contents on pool disks; only dfs pool enable activates it
	FeatureQuotas                           // directory quotas; the first dfs quota set activates it
	FeatureParity                           // shards in the pool; the first --parity activates it
	FeatureAccounts                         // accounts and the role share; dfs user add or dfs share enable activates it
	FeatureEncryption                       // encryption at rest; dfs init --encrypt or dfs encryption enable activates it
	FeatureRevival                          // dropped slots can return
	FeatureOneBox                           // a pool across the disks of one node; the first --across disks activates it
	FeaturePublicLinks                      // public links, whose marks every file server must maintain; the first link activates it

	knownFeatures = FeatureCatalog | FeatureSnapshots | FeaturePool | FeatureQuotas | FeatureParity | FeatureAccounts |
		FeatureEncryption | FeatureRevival | FeatureOneBox | FeaturePublicLinks
)

// SupportedFeatures is the set that every cluster gets: a new one at its start, an older one once all its nodes and
// sessions support it.
const SupportedFeatures = FeatureCatalog | FeatureSnapshots | FeatureRevival

// AnnouncedFeatures returns all that this binary supports, including features that only their own command activates.
// A node or session that announces nothing supports none.
func AnnouncedFeatures() Features { return knownFeatures }

// Has reports whether f includes every feature in want.
func (f Features) Has(want Features) bool { return f&want == want }

// Names lists the features in bit order. A feature of a newer binary is named by its bit, as in "feature-7".
func (f Features) Names() []string {
	known := [...]string{"catalog", "snapshots", "pool", "quotas", "parity", "accounts", "encryption", "revival",
		"one-box", "public-links"}
	names := []string{}
	for rest := uint64(f); rest != 0; rest &= rest - 1 {
		if bit := bits.TrailingZeros64(rest); bit < len(known) {
			names = append(names, known[bit])
		} else {
			names = append(names, fmt.Sprintf("feature-%d", bit))
		}
	}
	return names
}

// String joins the names with commas. The empty set is "none".
func (f Features) String() string {
	if f == 0 {
		return "none"
	}
	return strings.Join(f.Names(), ", ")
}

// Features returns the active features.
func (s *State) Features() Features { return s.features }

// Require returns a KindNotSupported error that names the remedy, unless every feature in want is active.
func (s *State) Require(want Features) error {
	if missing := want &^ s.features; missing != 0 {
		return errors.New(errors.KindNotSupported,
			"this cluster has not activated %v yet: dfs upgrade status names the node or mount that it waits for", missing)
	}
	return nil
}

// activateFeatures adds cmd.Value to the active features.
//
// The proposer has checked what each live writer up to cmd.Writer supports. A writer that was opened after that check
// may be an older binary, so it fails the command with KindAgain. After activation, openWriter keeps such writers out.
func (s *State) activateFeatures(index uint64, cmd *Command) error {
	want := Features(cmd.Value)
	if unknown := want &^ knownFeatures; unknown != 0 {
		cause := errors.New(errors.KindTooNew, "the cluster activates %v, which this binary does not know", unknown)
		return &UndecodableError{Index: index, Cause: cause}
	}
	if s.features.Has(want) {
		return nil
	}
	if n := len(s.writers); n > 0 && s.writers[n-1].id > cmd.Writer {
		return errors.New(errors.KindAgain, "session %d began after the sessions were checked", s.writers[n-1].id)
	}
	s.features |= want
	return nil
}
