package fileconn

import (
	"context"
	"strings"
	"time"

	"dfs/internal/cluster"
	"dfs/internal/errors"
)

// askNextAfter is how long a node may leave a search without an answer before the next one is asked as well.
const askNextAfter = 500 * time.Millisecond

// attachAny attaches to the first node that answers. They are asked in turn: the next as soon as one has failed or has not said anything for
// askNextAfter. Where none does, the error holds what became of each.
func (c *Conn) attachAny(ctx context.Context) (*Attachment, error) {
	type answer struct {
		a   *Attachment
		err error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var search cluster.Search[int, answer]
	var said []string
	for turn := 0; turn < len(c.addrs) || search.Pending() > 0; turn++ {
		var deadline time.Time
		if turn < len(c.addrs) {
			addr := c.addr()
			search.Ask(turn, func() answer {
				a, err := c.attach(ctx, addr)
				return answer{a, err}
			})
			deadline = time.Now().Add(askNextAfter)
		}
		switch got, ok := search.Next(deadline); {
		case !ok:
		case got.err != nil:
			said = append(said, got.err.Error())
		default:
			go search.Drain(func(late answer) {
				if late.err == nil {
					late.a.close()
				}
			})
			return got.a, nil
		}
	}
	return nil, errors.New(errors.KindUnavailable, "%s", strings.Join(said, "; "))
}
