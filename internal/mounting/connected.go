package mounting

import (
	"context"
	"time"
)

// probeWait bounds the call with which a thin mount tests its connection.
const probeWait = 2 * time.Second

// Connected reports whether the mount has a valid lease. A thin mount has no lease, and asks a node instead.
func (m *Mount) Connected() bool {
	if server, ok := m.fs.(localServer); ok {
		return server.LeaseLeft() > 0
	}
	ctx, cancel := context.WithTimeout(context.Background(), probeWait)
	defer cancel()
	_, err := m.fs.StatFS(ctx)
	return err == nil
}
