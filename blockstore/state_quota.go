package blockstore

import (
	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/internal/vocab/quota"
	"dfs/wal"
)

// Quotas returns the table of quotas. It is empty unless FeatureQuotas is active.
func (s *State) Quotas() *quota.Table { return &s.quotas.Table }

// quotaSection is the table of quotas as a section of the state.
type quotaSection struct{ quota.Table }

func (q *quotaSection) appendTo(b []byte) []byte { return q.AppendTo(b) }
func (q *quotaSection) broken(uint64) string     { return "" }

func (q *quotaSection) readFrom(r *fields.Reader) { q.Table = quota.ReadTable(r) }

func (s *State) requireQuotas() error {
	if !s.features.Has(FeatureQuotas) {
		return errors.New(errors.KindNotSupported, "this cluster has no quotas: run dfs quota set")
	}
	return nil
}

// grantAllowance adds the claim in cmd.Record to the writer's allowance, if the limits have room.
func (s *State) grantAllowance(index uint64, cmd *Command) error {
	if err := s.requireQuotas(); err != nil {
		return err
	}
	if _, err := s.live(cmd.Writer, cmd.Token); err != nil {
		return err
	}
	claim, err := quota.DecodeClaim(cmd.Record)
	if err != nil {
		return &UndecodableError{Index: index, Cause: err}
	}
	return s.quotas.Grant(uint64(cmd.Writer), claim)
}

// chargeRecord does accountRecord and applies the record's quota events, or does nothing.
func (s *State) chargeRecord(index uint64, w *writer, rec *wal.Record) error {
	events := quota.Events(rec.Sections.Get(wal.SectionQuota))
	if len(events) > 0 {
		if err := s.requireQuotas(); err != nil {
			return err
		}
		if err := events.Validate(); err != nil {
			return err
		}
	}
	if err := s.accountRecord(index, w, rec); err != nil {
		return err
	}
	s.quotas.Apply(uint64(w.id), events)
	return nil
}
