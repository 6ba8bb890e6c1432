package monitoring

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/net/transport"
	"dfs/wal/seglog"
)

// slowDisk is the directory of a Raft log, whose durable writes can be delayed.
type slowDisk struct {
	seglog.FS
	delay atomic.Int64 // a time.Duration
}

func (d *slowDisk) Open(name string, create bool) (seglog.File, error) {
	f, err := d.FS.Open(name, create)
	if err != nil {
		return nil, err
	}
	return slowFile{f, d}, nil
}

type slowFile struct {
	seglog.File
	disk *slowDisk
}

func (f slowFile) WriteDurable(p []byte, off int64) error {
	time.Sleep(time.Duration(f.disk.delay.Load()))
	return f.File.WriteDurable(p, off)
}

// slowLink is a node's outgoing line. While it has a rate, the connections that the node has opened to other nodes
// share that rate, packet by packet.
type slowLink struct {
	own           string // the node's address
	bitsPerSecond atomic.Int64
	line          sync.Mutex
}

func (l *slowLink) dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := transport.Dial(ctx, addr)
	if err != nil || addr == l.own {
		return conn, err
	}
	return slowConn{conn, l}, nil
}

type slowConn struct {
	net.Conn
	link *slowLink
}

func (c slowConn) Write(p []byte) (written int, err error) {
	const packetBytes = 1500
	for written < len(p) && err == nil {
		n := len(p) - written
		if rate := c.link.bitsPerSecond.Load(); rate > 0 {
			n = min(n, packetBytes)
			c.link.line.Lock()
			time.Sleep(time.Duration(n) * 8 * time.Second / time.Duration(rate))
			c.link.line.Unlock()
		}
		n, err = c.Conn.Write(p[written : written+n])
		written += n
	}
	return written, err
}
