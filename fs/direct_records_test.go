package fs

import (
	"testing"
	"time"
)

// On a lone box, each record costs a sync of a disk that the stream keeps busy.
func TestPoolAStreamOnSlowDisksMakesFewRecords(t *testing.T) {
	withIdleFlush(t, func(t *testing.T, f *pooledFile) {
		const size = 12 << 20
		f.delayPuts(200 * time.Millisecond)
		before := f.log.Stats()
		f.stream(0, size, 128<<10)
		f.wantDurableIn(time.Second)
		time.Sleep(2 * time.Second)

		after := f.log.Stats()
		// The log seals the last record for idleness. A race of the pump with the writer can add another such record.
		// Without wal.Log.Expect, there are at least five.
		if idle := after.SealedIdle - before.SealedIdle; idle > 3 {
			t.Errorf("%d of the stream's %d records were sealed for idleness", idle, after.Records-before.Records)
		}
	})
}
