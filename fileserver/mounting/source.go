package mounting

import (
	"context"
	"encoding/json"
	"log/slog"
	"time"

	"dfs/fileserver"
	"dfs/fileserver/router"
	"dfs/fs"
	"dfs/fs/filerpc"
	"dfs/fuse"
	"dfs/fuse/activity"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/feed"
	"dfs/internal/vocab/lockstate"
)

// probeWait bounds the call with which a thin mount tests its connection.
const probeWait = 2 * time.Second

// fileSystem is what serves a mount: a file server in this process, or the file service of a node.
type fileSystem interface {
	router.Source
	// Close flushes and ends the session. The error says what could not be flushed.
	Close(ctx context.Context) error
	WriteBackMappings(ctx context.Context) error
	SaveUnsent() away.Unsent
	// UpdateCopy brings the provisional copy of the unsent files up to date.
	UpdateCopy() away.CopyState
	SetKernel(m *fuse.Mount, node func(fs.Ino) fs.Ino)
	setMonitor(m *activity.Monitor, c Config)
	subscribe(ctx context.Context, c Config, node func(fs.Ino) fs.Ino, log *slog.Logger) notifying
	connected() bool
	// unsaved does not wait for the cluster.
	unsaved() away.Unsaved
	warnings(c Config) []string
}

// localServer is a file server together with its connection to the cluster.
type localServer struct {
	*fileserver.FileServer
	cluster     *cluster.Cluster
	endsOnFence bool
	secrecy     *secrecy
}

func (s localServer) Close(ctx context.Context) error {
	err := s.FileServer.Close(ctx)
	s.cluster.Close()
	return err
}

func (s localServer) SaveUnsent() away.Unsent {
	left := s.FileServer.SaveUnsent()
	s.secrecy.hide(&left.Saved, &left.Lost)
	return left
}

func (s localServer) connected() bool { return s.LeaseLeft() > 0 }

// setMonitor makes the file server report the mount's figures to the leader.
func (s localServer) setMonitor(m *activity.Monitor, c Config) {
	m.WriteBackMappings = s.WriteBackMappings
	m.SyncOrSave = newSyncer(s, s.cluster.Link().Sending, c.QuorumWait).syncOrSave
	m.DirtyBytes = func() uint64 { return uint64(s.Stats().PendingBytes) }
	m.Unsaved = func() ([]byte, error) { return json.Marshal(s.unsaved()) }
	s.SetCounters(func() lockstate.Counters {
		c := m.Counters()
		return lockstate.Counters{ReadBytes: c.ReadBytes, WrittenBytes: c.WrittenBytes, Latency: c.Latency()}
	})
}

// thinClient holds no locks and no dirty data, and its kernel caches nothing. The nodes check its inode numbers.
type thinClient struct{ *filerpc.Remote }

func (thinClient) HoldNames(context.Context, fs.Ino, fs.Ino) (func(), error) { return nil, nil }
func (thinClient) SetEnding(fs.Handle, feed.Ending)                          {}
func (thinClient) SaveUnsent() away.Unsent                                   { return away.Unsent{} }
func (thinClient) UpdateCopy() away.CopyState                                { return away.CopyState{} }
func (thinClient) VoidKernel()                                               {}
func (thinClient) Shrunk(fs.Ino) bool                                        { return true }
func (thinClient) Given(context.Context, fs.Ino) error                       { return nil }
func (thinClient) WriteBackMappings(context.Context) error                   { return nil }
func (thinClient) SyncMount(context.Context) error                           { return nil }
func (thinClient) SetKernel(*fuse.Mount, func(fs.Ino) fs.Ino)                {}
func (thinClient) setMonitor(*activity.Monitor, Config)                      {}
func (thinClient) warnings(Config) []string                                  { return nil }

func (t thinClient) connected() bool {
	ctx, cancel := context.WithTimeout(context.Background(), probeWait)
	defer cancel()
	_, err := t.StatFS(ctx)
	return err == nil
}
