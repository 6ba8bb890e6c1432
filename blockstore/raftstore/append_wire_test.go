package raftstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"sync/atomic"
	"testing"

	"dfs/internal/base/crc"
)

// olderBinary stands for a connection to a node whose mux knows greetings up to version 1.
type olderBinary struct {
	net.Conn
	answer bytes.Reader
}

func (c *olderBinary) Write(b []byte) (int, error) {
	if len(b) > 4 && string(b[:4]) == "DFSR" && b[4] > 1 {
		tooNew := []byte("DFSA\x01\x02")
		c.answer.Reset(binary.LittleEndian.AppendUint32(tooNew, crc.Checksum(tooNew)))
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *olderBinary) Read(b []byte) (int, error) {
	if c.answer.Len() > 0 {
		return c.answer.Read(b)
	}
	return c.Conn.Read(b)
}

// TestEntriesReachOlderNodes: to a member that knows no wire they go raft's own way, and it is not asked each time; and a cluster
// of nodes that do know it uses it.
func TestEntriesReachOlderNodes(t *testing.T) { virtually(t, testEntriesReachOlderNodes) }

func testEntriesReachOlderNodes(t *testing.T) {
	for _, older := range []bool{false, true} {
		c := newCluster(t, "a", "b", "c")
		var asked atomic.Int64
		for id := range c.boot {
			c.startWith(string(id), func(o *Options) {
				dial := o.Dial
				o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
					conn, err := dial(ctx, addr)
					if err != nil || !older {
						return conn, err
					}
					asked.Add(1)
					return &olderBinary{Conn: conn}, nil
				}
			})
		}
		w := c.writer(1)
		for i := range uint64(20) {
			w.write(1, 3*i, 3, byte(i), 3)
		}
		c.caughtUp(c.leader().Applied())
		var wires, raftWay uint64
		for _, n := range c.running() {
			wires, raftWay = wires+n.mux.Stats().Append, raftWay+n.mux.Stats().Raft
		}
		if older && wires != 0 || !older && wires < 2 || raftWay == 0 {
			t.Fatalf("older %v: %d connections for entries, %d of raft's", older, wires, raftWay)
		}
		if n := asked.Load(); n > 40 {
			t.Fatalf("%d greetings", n)
		}
		c.closeAll()
	}
}
