package raftlog

import (
	"github.com/hashicorp/raft"

	"dfs/internal/base/errors"
	"dfs/wal/seglog"
)

// segBackend keeps the entries in a seglog.
type segBackend struct {
	log     *seglog.Log
	entries []seglog.Entry // reused by append
	heads   []byte
}

var _ backend = (*segBackend)(nil)

func openSegBackend(dir string, o seglog.Options) (*segBackend, error) {
	l, err := seglog.Open(dir, o)
	if err != nil {
		return nil, err
	}
	return &segBackend{log: l}, nil
}

func (b *segBackend) first() uint64 { return b.log.First() }
func (b *segBackend) last() uint64  { return b.log.Last() }

func (b *segBackend) get(index uint64, out *raft.Log) error {
	data, err := b.log.Get(index)
	if errors.Is(err, errors.KindNotExist) {
		return raft.ErrLogNotFound
	}
	if err != nil {
		return err
	}
	return DecodeEntry(index, data, out)
}

// run reads adjacent entries from index on and below limit. It returns at least one, and otherwise at most bytes.
func (b *segBackend) run(index, limit uint64, bytes int64) ([]raft.Log, error) {
	run, err := b.log.Run(index, limit, bytes)
	if errors.Is(err, errors.KindNotExist) {
		return nil, raft.ErrLogNotFound
	}
	if err != nil {
		return nil, err
	}
	out := make([]raft.Log, len(run))
	for i, data := range run {
		if err := DecodeEntry(index+uint64(i), data, &out[i]); err != nil {
			if i > 0 {
				return out[:i], nil // the reader gets the error when it reaches this entry
			}
			return nil, err
		}
	}
	return out, nil
}

func (b *segBackend) append(logs []*raft.Log) error {
	need := 0
	for _, l := range logs {
		need += entryHeadBytes + len(l.Extensions)
	}
	if cap(b.heads) < need {
		b.heads = make([]byte, 0, need)
	}
	heads := b.heads[:0] // never grows below, so the slices taken stay valid
	b.entries = b.entries[:0]
	for _, l := range logs {
		from := len(heads)
		heads = AppendEntryHead(heads, l)
		b.entries = append(b.entries, seglog.Entry{Index: l.Index, Head: heads[from:], Data: l.Data})
	}
	err := b.log.Append(b.entries)
	clear(b.entries) // releases the data
	return err
}

func (b *segBackend) deleteFront(before uint64) error { return b.log.TruncateFront(before) }
func (b *segBackend) deleteBack(from uint64) error    { return b.log.TruncateBack(from) }
func (b *segBackend) bytesSince(index uint64) int64   { return b.log.BytesSince(index) }
func (b *segBackend) diskBytes() int64                { return b.log.Stats().DiskBytes }
func (b *segBackend) close() error                    { return b.log.Close() }
