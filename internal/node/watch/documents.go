package watch

import (
	"cmp"
	"context"
	"strings"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/observe/notify"
)

const (
	documentVersion = 1
	proposeTimeout  = 10 * time.Second
)

// document is a kind of stored value, in the frame of package jsonfile. Its catalog keys are prefix and an id.
type document[T notify.Settings | ledger | usageHistory | localState] struct{ prefix, magic string }

var (
	targetDocument = document[notify.Settings]{"notify/target/", "dfs-notify-target"}
	ledgerDocument = document[ledger]{"notify/ledger/", "dfs-notify-ledger"}
	usageDocument  = document[usageHistory]{"usage/history", "dfs-usage-history"}
	localDocument  = document[localState]{magic: "dfs-notify"}
)

func (d document[T]) encode(value T) ([]byte, error) {
	return jsonfile.Encode(d.magic, documentVersion, value)
}

// decode returns the zero value with an error.
func (d document[T]) decode(b []byte) (zero T, err error) {
	var value T
	if err := jsonfile.Decode(b, d.magic, documentVersion, &value); err != nil {
		return zero, err
	}
	return value, nil
}

// stored is a catalog entry. One that does not decode has the zero value: such a target fails visibly, and the other
// documents start afresh.
type stored[T any] struct {
	value   T
	version uint64
}

// list returns the entries by id.
func (d document[T]) list(r Replica) map[string]stored[T] {
	var entries []blockstore.CatalogEntry
	r.View(func(s *blockstore.State, _ uint64) { entries = s.CatalogList(d.prefix) })
	list := map[string]stored[T]{}
	for _, e := range entries {
		value, _ := d.decode(e.Value)
		list[strings.TrimPrefix(e.Key, d.prefix)] = stored[T]{value, e.Version}
	}
	return list
}

func (d document[T]) op(action blockstore.CatalogAction, id string, ifVersion uint64) blockstore.CatalogOp {
	return blockstore.CatalogOp{Action: action, Key: d.prefix + id, IfVersion: ifVersion}
}

// put stores s.value if the entry still has s.version, and if the checks hold.
func (d document[T]) put(ctx context.Context, r Replica, id string, s stored[T], checks ...blockstore.CatalogOp) (err error) {
	op := d.op(blockstore.CatalogPut, id, s.version)
	if op.Value, err = d.encode(s.value); err != nil {
		return err
	}
	return propose(ctx, r, append(checks, op)...)
}

func propose(ctx context.Context, r Replica, ops ...blockstore.CatalogOp) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	result, err := r.Propose(ctx, blockstore.CatalogCommand(ops...))
	return cmp.Or(err, result.Err)
}
