package assembly

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"

	"dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/cluster"
)

// fileService serves a node's thin clients. Its file server is a client of the cluster like a mount, and starts when
// the first thin client comes.
type fileService struct {
	rpc     *filerpc.Server
	cluster *cluster.Cluster
	options FileServerOptions

	mu     sync.Mutex
	server *FileServer // nil until then
}

func newFileService(opt *NodeOptions, cl *cluster.Cluster) *fileService {
	s := &fileService{cluster: cl, options: FileServerOptions{
		Name:        fmt.Sprintf("file service of node %s", opt.ID),
		SessionFile: filepath.Join(opt.Data, "session.json"),
		FS:          fs.Options{CacheBytes: opt.CacheBytes},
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
		server, err := OpenFileServer(ctx, s.cluster, s.options)
		if err != nil {
			return nil, err
		}
		s.server = server
	}
	return s.server, nil
}

// close ends the thin clients' streams, then flushes the file server and ends its session.
func (s *fileService) close(ctx context.Context) error {
	s.rpc.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.server == nil {
		return nil
	}
	return s.server.Close(ctx)
}
