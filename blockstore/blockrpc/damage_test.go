package blockrpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
)

// damagingConn spoils what is sent behind a mark, as often as left says.
type damagingConn struct {
	net.Conn
	mark []byte
	left *int
}

func (c damagingConn) Write(b []byte) (int, error) {
	if i := bytes.Index(b, c.mark); i >= 0 && *c.left > 0 {
		*c.left--
		b = bytes.Clone(b)
		b[i] ^= 1
	}
	return c.Conn.Write(b)
}

// TestRecordDamagedOnItsWay: it is sent again, but not for ever: its writer may have damaged it.
func TestRecordDamagedOnItsWay(t *testing.T) {
	for times, final := range map[int]bool{1: false, 1000: true} {
		synctest.Test(t, func(t *testing.T) {
			g, ses := newGroup(t, 1)
			defer g.stop()
			const payload = 0x1234567890abcdef
			mark, left := binary.LittleEndian.AppendUint64(nil, payload), times
			cl, err := cluster.Dial([]string{g.nodes[0].addr}, cluster.Options{RefreshEvery: time.Hour, Dialer: func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := g.dial(ctx, addr)
				return damagingConn{conn, mark, &left}, err
			}})
			if err != nil {
				t.Fatal(err)
			}
			defer cl.Close()
			c, err := NewClient(cl, ses, 1, ClientOptions{})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			done := make(chan error, 1)
			c.Submit(record(payload, 0), func(_ uint64, err error) { done <- err })
			if err := <-done; errors.Is(err, errors.KindCorrupt) != final || !final && err != nil {
				t.Errorf("damaged %d times: %v", times, err)
			}
			if left == times {
				t.Error("nothing was damaged")
			}
		})
	}
}
