package chunkmap

import (
	"bytes"
	"time"

	bolt "go.etcd.io/bbolt"

	"dfs/blockstore"
	"dfs/blockstore/internal/boltfile"
)

// readOnlyTable is a table whose file is never written. Its listings leave out the chunks with a damaged entry, and Get
// fails for those.
type readOnlyTable struct {
	*boltMap
	owner *Map
}

// OpenReadOnly makes the file at path the table of m, and counts its damaged entries. m must then make no checkpoint.
func (m *Map) OpenReadOnly(path string) (damaged int, err error) {
	defer recoverFault(&err)
	if err := boltfile.Check(path); err != nil {
		return 0, err
	}
	boltfile.Preload(path)
	file, err := openBoltFile(path, &bolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return 0, err
	}
	table := readOnlyTable{file, m}
	m.Table = table
	return table.ascend(blockstore.ChunkID{}, func(blockstore.ChunkID, Entry) bool { return true })
}

func (t readOnlyTable) Ascend(from blockstore.ChunkID, f func(blockstore.ChunkID, Entry) bool) error {
	_, err := t.ascend(from, f)
	return err
}

func (t readOnlyTable) ascend(from blockstore.ChunkID, f func(blockstore.ChunkID, Entry) bool) (damaged int, _ error) {
	err := t.view(func(tx *bolt.Tx) error {
		for c := seekStack(tx, mapKey(from)); c.key != nil; {
			t.resident.charge(tx, 1)
			if id, e, err := c.next(); err != nil {
				damaged++
				c.skipStack()
			} else if !f(id, e) {
				return nil
			}
		}
		return nil
	})
	return damaged, err
}

// skipStack moves past the layer at the cursor, and past the higher layers of its chunk.
func (c *stackCursor) skipStack() {
	for damaged := c.key; c.key != nil; {
		c.key, c.value = c.cursor.Next()
		if len(damaged) < mapKeySize || !bytes.HasPrefix(c.key, damaged[:mapKeySize]) {
			return
		}
	}
}

// Commit keeps the corrections of Load among the uncommitted changes.
func (t readOnlyTable) Commit(corrections *Delta, _ State) error {
	t.owner.mapMu.Lock()
	defer t.owner.mapMu.Unlock()
	for id, e := range corrections.entries {
		t.owner.delta.Set(id, e)
	}
	return nil
}
