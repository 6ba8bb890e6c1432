// Package history keeps a client within one history of the store.
//
// A store that was rolled back or replaced hands out the same inode numbers again, so a descriptor, a cache or an unsent
// change would reach another file. A client therefore remembers the latest point that it has seen, and uses a new
// connection only if the leader finds that point in its own past. Package termlist is the leader's side.
package history

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/wire/clusterpb"
)

// followEvery is how long the changes of other clients, and the mark of an old store, may stay unnoticed.
const followEvery = time.Second

// askWait bounds the question of Writable.
const askWait = 2 * time.Second

var (
	// ErrOther is final for a client.
	ErrOther = errors.New(errors.KindForeign, "the cluster's store was rolled back or replaced since this client connected")
	// ErrNotKept refuses a node that keeps no history. Such a node does not compare versions either.
	ErrNotKept = errors.New(errors.KindTooNew, "a node runs dfs 0.8 or older, which is too old for this client: upgrade the cluster")
	// ErrOld refuses a change.
	ErrOld = errors.New(errors.KindReadOnly, "the files are read-only, because the store is older than the pool's disks; see dfs status")
	// ErrUnjudged delays a change, for some seconds after a node's start.
	ErrUnjudged = errors.New(errors.KindAgain, "the store has not been compared with the pool's disks yet")
)

// Tracker is one client's place in a history. The zero value has seen nothing. It is safe for concurrent use.
type Tracker struct {
	mu      sync.Mutex
	node    clusterpb.HistoryClient // the last one that was joined
	seen    *clusterpb.Point        // replaced, and never changed
	age     clusterpb.Age
	isOther bool

	instances sync.Map // from a node's gRPC target to the instance of its last admitted read
}

// Join must succeed before a new connection is used. The Tracker then follows the store until life ends.
func (t *Tracker) Join(ctx, life context.Context, cc grpc.ClientConnInterface) error {
	node := clusterpb.NewHistoryClient(cc)
	if err := t.confirm(ctx, node); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.node = node
	go func() {
		for retry.Sleep(life, followEvery) == nil {
			_ = t.confirm(life, node) // the connection's owner notices a failed node
		}
	}()
	return nil
}

// AdmitRead confirms the history before the first read from a node that has restarted. A lease outlasts a quick restart,
// so a read may reach another store before the session has tried to join it. The error makes the reader try again.
func (t *Tracker) AdmitRead(ctx context.Context, node *grpc.ClientConn, instance uint64) error {
	if last, _ := t.instances.LoadOrStore(node.Target(), instance); last == instance {
		return nil
	}
	if err := t.confirm(ctx, clusterpb.NewHistoryClient(node)); err != nil {
		return errors.New(errors.KindUnavailable, "a node has restarted, and its store is not confirmed: %v", err)
	}
	t.instances.Store(node.Target(), instance)
	return nil
}

func (t *Tracker) confirm(ctx context.Context, node clusterpb.HistoryClient) error {
	t.mu.Lock()
	request := &clusterpb.ConfirmRequest{Seen: t.seen}
	t.mu.Unlock()
	reply, err := node.Confirm(ctx, request)
	if errors.Is(err, errors.KindNotImpl) {
		return ErrNotKept
	} else if err != nil {
		return err
	}
	t.mu.Lock()
	t.age = reply.GetAge()
	t.isOther = t.isOther || reply.GetIsOther()
	t.advanceLocked(reply.GetNow())
	t.mu.Unlock()
	return t.Err()
}

func (t *Tracker) advanceLocked(to *clusterpb.Point) {
	isSameTerm := to.GetTerm() == t.seen.GetTerm()
	if to.GetTerm() > t.seen.GetTerm() || isSameTerm && to.GetLastWrite() > t.seen.GetLastWrite() {
		t.seen = to
	}
}

// NoteWrite takes the index of a record that the store has acknowledged to this client.
func (t *Tracker) NoteWrite(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.advanceLocked(&clusterpb.Point{Term: t.seen.GetTerm(), Nonce: t.seen.GetNonce(), LastWrite: index})
}

// NoteOtherCluster says that every node has another cluster's id, as it does after a recovery. Before the first
// Join, that only means wrong addresses.
func (t *Tracker) NoteOtherCluster() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isOther = t.node != nil
}

// Err returns ErrOther or nil.
func (t *Tracker) Err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isOther {
		return ErrOther
	}
	return nil
}

// Writable returns nil, ErrOld or ErrUnjudged. It asks the leader before it refuses, so a resume counts at once.
func (t *Tracker) Writable(ctx context.Context) error {
	node, age := t.lastReply()
	if age == clusterpb.Age_AGE_CURRENT {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askWait)
	defer cancel()
	_ = t.confirm(ctx, node) // without a reply, the last one counts
	_, age = t.lastReply()
	return Refusal(age)
}

func (t *Tracker) lastReply() (clusterpb.HistoryClient, clusterpb.Age) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.node, t.age
}

// Refusal returns the error of a change on a store of this age, or nil.
func Refusal(age clusterpb.Age) error {
	switch age {
	case clusterpb.Age_AGE_OLD:
		return ErrOld
	case clusterpb.Age_AGE_UNJUDGED:
		return ErrUnjudged
	}
	return nil
}
