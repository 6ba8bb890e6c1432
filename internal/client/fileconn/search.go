package fileconn

import (
	"cmp"
	"context"
	stderrors "errors"
	"strings"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
)

// askNextAfter is how long a node may leave a search without an answer before the next one is asked as well.
const askNextAfter = 500 * time.Millisecond

// refusedError wraps the result of cluster.RefusalWatch.Refusal.
type refusedError struct{ error }

// attachedBefore reports whether a node has ever accepted the client. Such a client treats a refusal like an outage,
// because a renewal or a corrected clock can end it.
func (c *Conn) attachedBefore() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.visited) > 0
}

// attachAny attaches to the first node that answers. They are asked in turn: the next as soon as one has failed or has not said anything for
// askNextAfter. Where none does, the error holds what became of each,
// or is a first attempt's refusal (KindForeign).
func (c *Conn) attachAny(ctx context.Context) (*Attachment, error) {
	type answer struct {
		a   *Attachment
		err error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var search cluster.Search[int, answer]
	var said []string
	var refusal refusedError
	var ended error
	strangers := 0
	nodes := len(c.addrs())
	for turn := 0; turn < nodes || search.Pending() > 0; turn++ {
		var deadline time.Time
		if turn < nodes {
			addr := c.addr()
			search.Ask(turn, func() answer {
				a, err := c.attach(ctx, addr, new(cluster.RefusalWatch))
				return answer{a, err}
			})
			deadline = time.Now().Add(askNextAfter)
		}
		switch got, ok := search.Next(deadline); {
		case !ok:
		case got.err != nil:
			said = append(said, got.err.Error())
			if !stderrors.As(got.err, &refusal) && errors.Is(got.err, errors.KindForeign) {
				strangers++
			}
			if c.opt.isTicketRefused(got.err) {
				ended = got.err
			}
		default:
			go search.Drain(func(late answer) {
				if late.err == nil {
					late.a.close()
				}
			})
			return got.a, nil
		}
	}
	if strangers == nodes {
		c.history.NoteOtherCluster()
	}
	if final := cmp.Or(refusal.error, ended); final != nil && !c.attachedBefore() {
		return nil, final
	}
	return nil, errors.New(errors.KindUnavailable, "%s", strings.Join(said, "; "))
}
