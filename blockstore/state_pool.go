package blockstore

import (
	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/pool/table"
	"dfs/wal"
)

// Pool returns the pool's table. It is empty unless FeaturePool is active.
func (s *State) Pool() *table.Table { return &s.pool.Table }

// EncodeLater returns a function that gives what Encode would give now. That function encodes the pool's table, and may
// run while the state changes.
func (s *State) EncodeLater() func() ([]byte, error) {
	rest := *s
	rest.pool = poolSection{}
	encoded, pool := rest.Encode(), s.pool.Clone()
	return func() ([]byte, error) {
		state, err := DecodeState(encoded)
		if err != nil {
			return nil, err
		}
		state.pool.Table = *pool
		return state.Encode(), nil
	}
}

// poolSection is the pool's table as a section of the state.
type poolSection struct{ table.Table }

func (p *poolSection) appendTo(b []byte) []byte { return p.AppendTo(b) }

func (p *poolSection) readFrom(r *fields.Reader) { p.Table = *table.Read(r) }

func (p *poolSection) broken(applied uint64) string {
	for _, s := range p.Segments {
		if s.Changed > applied {
			return "a segment is newer than the state"
		}
	}
	return ""
}

func (s *State) requirePool() error {
	if !s.features.Has(FeaturePool) {
		return errors.New(errors.KindNotSupported, "this cluster has no pool: run dfs pool enable")
	}
	return nil
}

// changePool applies the table's changes in cmd.Record. If the command names a writer, that writer must be live.
func (s *State) changePool(index uint64, cmd *Command) error {
	if err := s.requirePool(); err != nil {
		return err
	}
	if cmd.Writer != 0 {
		if _, err := s.live(cmd.Writer, cmd.Token); err != nil {
			return err
		}
	}
	changes, err := table.Decode(cmd.Record)
	if err != nil {
		return &UndecodableError{Index: index, Cause: err}
	}
	return s.pool.Apply(table.Entry{Index: index, Writer: uint64(cmd.Writer)}, changes...)
}

// accountRecord applies a record's change of space and its sections, or nothing.
func (s *State) accountRecord(index uint64, w *writer, rec *wal.Record) error {
	events := rec.Sections.Get(wal.SectionPool)
	if len(events) == 0 {
		return s.account(w, rec.AllocDelta)
	}
	if err := s.requirePool(); err != nil {
		return err
	}
	draft, err := s.pool.Prepare(uint64(w.id), events)
	if err != nil {
		return err
	}
	if draft.Revives() && !s.features.Has(FeatureRevival) { // a writer would retry after KindNotSupported
		return errors.New(errors.KindInvalid,
			"blockstore: writer %d revives a slot, but %v is not active; this is a defect of the writer", w.id, FeatureRevival)
	}
	if err := s.account(w, rec.AllocDelta); err != nil {
		return err
	}
	draft.Commit(index)
	return nil
}
