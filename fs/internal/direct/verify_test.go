package direct

import (
	"testing"
	"testing/synctest"

	"dfs/fs/layout"
	"dfs/pool/slot"
	"dfs/wal"
)

func TestDamagedEntryDoesNotReachTheLog(t *testing.T) {
	pointer := func(e *entry) *wal.Range { return &e.Ranges[len(e.Ranges)-1] }
	for name, flip := range map[string]func(e *entry){
		"address of data":      func(e *entry) { e.Ranges[0].VDisk ^= 1 },
		"pointer":              func(e *entry) { pointer(e).Data[8] ^= 2 },
		"place of the pointer": func(e *entry) { pointer(e).Block ^= 1 },
		"new mode":             func(e *entry) { e.Files[0].New.Mode ^= 1 << 16 },
		"new count":            func(e *entry) { e.Files[0].New.Pooled ^= 1 << 20 },
		"old flag":             func(e *entry) { e.Files[0].Old.Flags ^= layout.FlagMapped },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSession(t, 1)
				f, at := s.files[0], pieces[0]*slot.PieceBytes
				s.write(f, at, 6<<10, true)
				s.write(f, at+6<<10, 6<<10, true)
				s.move(f, pieces[0])
				synctest.Wait()
				flip(s.queue.entries[0])
				close(s.log.admit)
				if err := s.queue.Flush(t.Context(), 0); err == nil || s.log.gen != 0 {
					t.Errorf("the log has %d operations, and the flush returns %v", s.log.gen, err)
				}
			})
		})
	}
}
