package direct

import (
	"testing"
	"testing/synctest"

	"dfs/internal/pool/slot"
	"dfs/wal"
)

func TestDamagedEntryDoesNotReachTheLog(t *testing.T) {
	for name, flip := range map[string]func(data, pointer *wal.Range){
		"address of data":      func(data, _ *wal.Range) { data.VDisk ^= 1 },
		"pointer":              func(_, pointer *wal.Range) { pointer.Data[8] ^= 2 },
		"place of the pointer": func(_, pointer *wal.Range) { pointer.Block ^= 1 },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSession(t, 1)
				f, at := s.files[0], pieces[0]*slot.PieceBytes
				s.write(f, at, 6<<10, true)
				s.write(f, at+6<<10, 6<<10, true)
				s.move(f, pieces[0])
				synctest.Wait()
				ranges := s.queue.entries[0].Ranges
				flip(&ranges[0], &ranges[len(ranges)-1])
				close(s.log.admit)
				if err := s.queue.Flush(t.Context(), 0); err == nil || s.log.gen != 0 {
					t.Errorf("the log has %d operations, and the flush returns %v", s.log.gen, err)
				}
			})
		})
	}
}
