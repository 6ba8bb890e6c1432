package node

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"dfs/fileserver"
	"dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/lockstate"
)

// fileServiceCloseWait is how long a node that stops waits for the cluster to end its file service's session.
const fileServiceCloseWait = 3 * time.Second

// fileService serves a node's thin clients. Its file server is a client of the cluster like a mount, and starts when
// the first thin client comes.
type fileService struct {
	rpc     *filerpc.Server
	cluster *cluster.Cluster
	options fileserver.Options

	mu     sync.Mutex
	server *fileserver.FileServer // nil until then
}

func newFileService(opt *Options, cl *cluster.Cluster) *fileService {
	s := &fileService{cluster: cl, options: fileserver.Options{
		Name:        lockstate.FileServiceName(string(opt.ID)),
		Node:        string(opt.ID),
		SessionFile: filepath.Join(opt.Data, "session.json"),
		FS:          fs.Options{CacheBytes: opt.CacheBytes, Now: opt.Host.Now},
		Ended:       opt.Fatal,
		Logger:      opt.Logger,
	}}
	s.rpc = filerpc.NewServer(filerpc.Options{Node: string(opt.ID), Open: s.open, Identity: opt.Identity,
		Secret: ticketSecretOf(opt), Logger: opt.Logger})
	return s
}

func (s *fileService) open(ctx context.Context) (filerpc.FileSystem, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.server == nil {
		server, err := fileserver.Open(ctx, s.cluster, s.options)
		if err != nil {
			return nil, err
		}
		s.server = server
	}
	return s.server, nil
}

// close ends the thin clients' streams, then flushes the file server and ends its session. Every acknowledged
// change is durable already, so a flush that the cluster does not confirm in time is no failure.
func (s *fileService) close(ctx context.Context) error {
	s.rpc.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.server == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, fileServiceCloseWait)
	defer cancel()
	err := s.server.Close(ctx)
	if err != nil && ctx.Err() != nil {
		s.options.Logger.Warn("stopping without a flush; thin clients repeat their unacknowledged changes", "because", err)
		return nil
	}
	return err
}
