package posixclient

import (
	"context"
	"strings"
	"testing"
	"time"

	"dfs/fs/filerpc"
	"dfs/internal/base/errors"
	"dfs/tests/support/filetest"
)

// refusal is the error of a dial to nodes of two clusters. A node that answers a fifth of a second after the others is not waited for, and so not
// found out at once: on a busy machine that can be any.
func refusal(dial func() error) (err error) {
	for range 10 {
		if err = dial(); err != nil {
			break
		}
	}
	return err
}

func dialled(c *Client, err error) error {
	if err == nil {
		_ = c.Close()
	}
	return err
}

// TestTwoClusters: a list that mixes two clusters is refused, and both are named; a node that is of another cluster
// later, because the address has another owner, is not used.
func TestTwoClusters(t *testing.T) {
	w := newWorld(t, 2, filerpc.Options{})
	addrs := []string{w.nodes[0].addr, w.nodes[1].addr}
	w.nodes[1].cluster.Store("two")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	err := refusal(func() error { return dialled(Dial(ctx, addrs, Options{})) })
	if !errors.Is(err, errors.KindForeign) || !strings.Contains(err.Error(), "one") || !strings.Contains(err.Error(), "two") {
		t.Errorf("a client of two clusters: %v", err)
	}
	err = refusal(func() error {
		r, err := filetest.Dial(ctx, addrs, 30*time.Second)
		if err == nil {
			_ = r.Close(ctx)
		}
		return err
	})
	if !errors.Is(err, errors.KindForeign) {
		t.Errorf("a mount of two clusters: %v", err)
	}
	w.nodes[1].cluster.Store("one")
	c, err := Dial(ctx, addrs, Options{Wait: 3 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	used, others := w.inUse(c)
	others[0].cluster.Store("two")
	used.kill()
	if err := c.Mkdir("/d", 0o755); err == nil || !strings.Contains(err.Error(), `of cluster "two", not of "one"`) {
		t.Errorf("a change at a node of another cluster: %v", err)
	}
}
