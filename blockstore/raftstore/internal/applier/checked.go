package applier

import (
	"sync"

	"dfs/blockstore"
)

// checkedRecords remembers which records the leader verified before proposing them, so that it need not verify their
// whole blocks again to apply them. Records from another node or from the log are always verified. Its size is bounded
// by the proposals in flight. The zero value is ready for use.
type checkedRecords struct {
	mu      sync.Mutex
	entries map[*byte]blockstore.CheckedRecord // by the record's address in memory
}

// note remembers cmd's record if it was verified, until forget is called. A copy of the record does not match.
func (c *checkedRecords) note(cmd *blockstore.Command) (forget func()) {
	r, ok := cmd.Checked()
	if !ok || len(cmd.Record) == 0 {
		return func() {}
	}
	at := &cmd.Record[0]
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = make(map[*byte]blockstore.CheckedRecord)
	}
	c.entries[at] = r
	return func() {
		c.mu.Lock()
		delete(c.entries, at)
		c.mu.Unlock()
	}
}

// adopt marks a decoded command as verified if its record was noted.
func (c *checkedRecords) adopt(cmd *blockstore.Command) {
	if len(cmd.Record) == 0 {
		return
	}
	c.mu.Lock()
	r, ok := c.entries[&cmd.Record[0]]
	c.mu.Unlock()
	if ok {
		cmd.Adopt(r)
	}
}
