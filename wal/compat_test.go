package wal

import "testing"

// releasedSink has no OnRelease.
type releasedSink struct{}

func (releasedSink) Submit(_ []byte, done func(uint64, error)) { go done(7, nil) }

func TestReleasedSink(t *testing.T) {
	w, err := NewWriter(releasedSink{}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = w.Close() }()
	var op Op
	op.Write(Addr{VDisk: 1}, 0, []byte("x"))
	if _, err := w.Commit(&op); err != nil {
		t.Fatal(err)
	}
	if err := w.Flush(t.Context(), 0); err != nil || w.LastIndex() != 7 {
		t.Errorf("flushed up to index %d: %v", w.LastIndex(), err)
	}
}
