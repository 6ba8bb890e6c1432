package blockstore

import (
	"bytes"
	"math"
	"slices"
	"strings"

	"dfs/internal/base/errors"
)

// Limits of the catalog. They are part of the log's meaning, so raising one takes a new feature.
const (
	CatalogKeyBytesMax    = 255
	CatalogValueBytesMax  = 16 << 10
	CatalogEntriesMax     = 16384
	CatalogBytesMax       = 4 << 20   // all keys and values together
	CatalogOpsMax         = 256       // operations in one command
	CatalogChangeBytesMax = 256 << 10 // one command's encoded operations
)

// CatalogEntry is one row of the catalog: a small replicated table for the cluster's own records, such as enrolled
// keys and snapshot schedules. Each user keeps its keys under a prefix that ends in a slash.
type CatalogEntry struct {
	Key     string
	Value   []byte
	Version uint64 // log index of the last put; never 0
}

// CatalogAction is what a CatalogOp does. It is part of the log format.
type CatalogAction uint8

// The actions.
const (
	CatalogPut    CatalogAction = iota + 1
	CatalogDelete               // an absent key is no error
	CatalogCheck                // only tests the condition
)

// AnyVersion as CatalogOp.IfVersion makes the operation unconditional.
const AnyVersion = math.MaxUint64

// CatalogOp is one conditional operation on a key.
type CatalogOp struct {
	Action    CatalogAction
	Key       string
	Value     []byte // CatalogPut only
	IfVersion uint64 // the version that the entry must have; 0 means that the key must be absent
}

// CatalogCommand returns the command that applies all of ops or none. A key may appear only once.
//
// Result.Index is the version of the entries that were put. Result.Err is KindStale if a condition fails, KindNoSpace
// if the catalog would exceed a limit, and KindNotSupported while FeatureCatalog is not active.
func CatalogCommand(ops ...CatalogOp) Command {
	return Command{Kind: CmdChangeCatalog, Record: encodeCatalogOps(ops)}
}

// catalog is the table in the State.
type catalog struct {
	version uint64         // log index of the last change
	entries []CatalogEntry // sorted by key
	bytes   int            // of all keys and values
}

// CatalogVersion returns the log index of the catalog's last change, or 0 before the first.
func (s *State) CatalogVersion() uint64 { return s.catalog.version }

// CatalogGet returns a copy of one entry. For an absent key, the entry's Version is 0.
func (s *State) CatalogGet(key string) (entry CatalogEntry, found bool) {
	i, found := s.catalog.find(key)
	if !found {
		return CatalogEntry{Key: key}, false
	}
	return s.catalog.entries[i].clone(), true
}

// CatalogList returns copies of the entries whose keys begin with prefix, sorted by key.
func (s *State) CatalogList(prefix string) []CatalogEntry {
	var list []CatalogEntry
	first, _ := s.catalog.find(prefix)
	for _, e := range s.catalog.entries[first:] {
		if !strings.HasPrefix(e.Key, prefix) {
			break
		}
		list = append(list, e.clone())
	}
	return list
}

func (e CatalogEntry) clone() CatalogEntry {
	e.Value = bytes.Clone(e.Value)
	return e
}

func (e CatalogEntry) size() int { return len(e.Key) + len(e.Value) }

func (c *catalog) find(key string) (int, bool) {
	return slices.BinarySearchFunc(c.entries, key, func(e CatalogEntry, key string) int {
		return strings.Compare(e.Key, key)
	})
}

func (s *State) changeCatalog(index uint64, cmd *Command) error {
	if err := s.Require(FeatureCatalog); err != nil {
		return err
	}
	ops, err := decodeCatalogOps(cmd.Record)
	if err != nil {
		return err
	}
	if err := s.catalog.admit(ops); err != nil {
		return err
	}
	for _, op := range ops {
		s.catalog.apply(index, op)
	}
	return nil
}

// admit checks the conditions of ops, and that the result stays within the limits.
func (c *catalog) admit(ops []CatalogOp) error {
	count, size := len(c.entries), c.bytes
	for _, op := range ops {
		var old CatalogEntry
		i, found := c.find(op.Key)
		if found {
			old = c.entries[i]
		}
		if op.IfVersion != AnyVersion && op.IfVersion != old.Version {
			return errors.New(errors.KindStale, "catalog entry %q has version %d, not %d", op.Key, old.Version, op.IfVersion)
		}
		if found && op.Action != CatalogCheck {
			count, size = count-1, size-old.size()
		}
		if op.Action == CatalogPut {
			count, size = count+1, size+len(op.Key)+len(op.Value)
		}
	}
	if count > CatalogEntriesMax || size > CatalogBytesMax {
		return errors.New(errors.KindNoSpace, "the cluster's catalog is full: it holds at most %d entries and %d MiB",
			CatalogEntriesMax, CatalogBytesMax>>20)
	}
	return nil
}

func (c *catalog) apply(index uint64, op CatalogOp) {
	i, found := c.find(op.Key)
	if found && op.Action != CatalogCheck {
		c.bytes -= c.entries[i].size()
		c.entries = slices.Delete(c.entries, i, i+1)
		c.version = index
	}
	if op.Action == CatalogPut {
		e := CatalogEntry{Key: op.Key, Value: op.Value, Version: index}.clone() // op.Value aliases the log entry
		c.entries = slices.Insert(c.entries, i, e)
		c.bytes += e.size()
		c.version = index
	}
}
