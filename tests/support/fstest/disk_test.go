package fstest

import (
	"testing"

	"dfs/internal/base/errors"
	"dfs/wal"
)

// TestRecordTakenBeforeTheFence: a record that was taken from the queue before its writer was fenced is lost with the others.
func TestRecordTakenBeforeTheFence(t *testing.T) {
	d := NewDisk(16)
	s := d.Open()
	s.Fence()
	var err error
	s.finish(submitted{&wal.Record{}, func(_ uint64, e error) { err = e }})
	if _, records, _ := d.Counts(); records > 0 || !errors.Is(err, errors.KindDeadWriter) {
		t.Errorf("%d records applied, %v", records, err)
	}
	s.Close()
}
