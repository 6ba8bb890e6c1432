package blockstore

import (
	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
)

// A state with active features is encoded as version 2: the fields of version 1, followed by
//
//	uv  the active features, never 0
//	    one section for each active feature, in bit order
//
// A state without active features is encoded as version 1, which the first release reads.
const stateVersionFeatures = 2

// section is the part of the State that belongs to one feature.
type section interface {
	appendTo(b []byte) []byte
	readFrom(r *fields.Reader)
	// broken names an invariant that does not hold at the applied index, or returns "".
	broken(applied uint64) string
}

// sections lists the sections of the active features, in bit order.
func (s *State) sections() []section {
	var list []section
	if s.features.Has(FeatureCatalog) {
		list = append(list, &s.catalog)
	}
	if s.features.Has(FeatureSnapshots) {
		list = append(list, &s.snapshots)
	}
	if s.features.Has(FeaturePool) {
		list = append(list, &s.pool)
	}
	if s.features.Has(FeatureQuotas) {
		list = append(list, &s.quotas)
	}
	return list
}

func (s *State) appendSections(b []byte) []byte {
	b = fields.Append(b, uint64(s.features))
	for _, sec := range s.sections() {
		b = sec.appendTo(b)
	}
	return b
}

// readSections fails only for an unknown feature. It reports damage through r.
func (s *State) readSections(r *fields.Reader) error {
	s.features = Features(r.Uint())
	if r.Bad || s.features == 0 {
		r.Bad = true
		return nil
	}
	if unknown := s.features &^ knownFeatures; unknown != 0 {
		return errors.New(errors.KindTooNew, "blockstore: the cluster uses %v, which this binary does not know: upgrade it", unknown)
	}
	for _, sec := range s.sections() {
		sec.readFrom(r)
	}
	return nil
}
