package posixclient

import (
	"context"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"dfs/fs/filerpc"
	"dfs/internal/base/errors"
)

// TestSilentNode: a node that takes connections and says nothing holds nobody up who knows others.
func TestSilentNode(t *testing.T) {
	w := newWorld(t, 1, filerpc.Options{})
	var addrs []string
	for range 7 {
		silent, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		defer silent.Close()
		addrs = append(addrs, silent.Addr().String())
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	c, err := Dial(ctx, append(addrs, w.nodes[0].addr), Options{Wait: 10 * time.Second}) // less than they would take one after the other
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	must(t, c.Mkdir("/d", 0o755))
}

// far is an address at which node n answers after a delay, as over a long way.
func far(t *testing.T, n *testNode, delay time.Duration) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer in.Close()
				time.Sleep(delay)
				out, err := net.Dial("tcp", n.addr)
				if err != nil {
					return
				}
				defer out.Close()
				go func() { _, _ = io.Copy(out, in); _ = out.Close() }()
				_, _ = io.Copy(in, out)
			}()
		}
	}()
	return l.Addr().String()
}

// TestNextNodeOfSlowOnes: a node that fails is followed by another one, also where all are so far away that the search asks several at once.
func TestNextNodeOfSlowOnes(t *testing.T) {
	w := newWorld(t, 2, filerpc.Options{})
	const delay = 600 * time.Millisecond
	first := w.nodes[0]
	c, err := Dial(t.Context(), []string{far(t, first, delay), far(t, w.nodes[1], delay)}, Options{Wait: 30 * time.Second})
	must(t, err)
	defer c.Close()
	f := open(t, c, "/f", os.O_RDWR|os.O_CREATE)
	for _, n := range w.nodes {
		n.hook.write = func() error {
			if n == first {
				return errors.Of(errors.KindUnavailable)
			}
			return nil
		}
	}
	_, err = f.Write([]byte("x"))
	must(t, err)
}

// TestFarNodeOfAnotherCluster: that the nodes are of two clusters is told also where the one in use is slow to say of which it is.
func TestFarNodeOfAnotherCluster(t *testing.T) {
	w := newWorld(t, 2, filerpc.Options{})
	w.nodes[1].cluster.Store("two")
	addrs := []string{far(t, w.nodes[0], 400*time.Millisecond), w.nodes[1].addr}
	err := refusal(func() error { return dialled(Dial(t.Context(), addrs, Options{Wait: 30 * time.Second})) })
	if !errors.Is(err, errors.KindForeign) {
		t.Errorf("got %v", err)
	}
}

// TestWhatEveryNodeSaid: who finds no node is told what each of them said, not only that the last one is dead.
func TestWhatEveryNodeSaid(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, filerpc.Options{ClientsMax: 1})
	w.client()
	_, err := Dial(t.Context(), []string{w.nodes[0].addr, "127.0.0.1:1"}, Options{Wait: 5 * time.Second})
	if !errors.Is(err, errors.KindUnavailable) {
		t.Fatalf("got %v", err)
	}
	for _, said := range []string{"serves 1 clients already", "connection refused"} {
		if !strings.Contains(err.Error(), said) {
			t.Errorf("%q is missing: %v", said, err)
		}
	}
}
