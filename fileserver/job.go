package fileserver

import (
	"cmp"
	"context"
	stderrors "errors"
	"log/slog"
	"os"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/leading"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/client/quotarpc"
	"dfs/internal/client/selfcheckrpc"
	"dfs/internal/net/cluster"
	"dfs/internal/net/history"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/quota"
	"dfs/pool"
	"dfs/pool/poolrpc"
)

// A job visits each block and each inode once, so it caches few of them. Its locks must exceed what a walk prefetches.
const jobCacheBytes, jobLocksMax = 16 << 20, 8192

// dialPool connects the file server of opt to the pool. The caller closes the client after that server.
func dialPool(cl *cluster.Cluster, opt *Options) *poolrpc.Client {
	client := poolrpc.Dial(cl, poolrpc.Options{Log: opt.Logger, LocalNode: opt.Node})
	opt.FS.Pool = func(s blockstore.Session) pool.Client { return client.Writer(uint64(s.Writer), s.Token) }
	return client
}

func quotaLeader(cl *cluster.Cluster) func(blockstore.Session) quota.Leader {
	return func(s blockstore.Session) quota.Leader {
		return quotarpc.Client{Cluster: cl, Writer: uint64(s.Writer), Token: s.Token}
	}
}

// RunJob is withFiles for a session of the given name.
func RunJob(ctx context.Context, cl *cluster.Cluster, name string, log *slog.Logger, work func(*fs.Server) error) error {
	return withFiles(ctx, cl, Options{Name: name, Logger: log}, work)
}

// withFiles runs a job on a file server of its own, without a kernel. The loss of the session fails the job.
func withFiles(ctx context.Context, cl *cluster.Cluster, opt Options, work func(*fs.Server) error) error {
	opt.FS.CacheBytes = jobCacheBytes
	opt.FS.OrphanInterval = -1
	opt.FS.NoAtime = true
	opt.FS.Quotas = quotaLeader(cl)
	opt.FS.RootUID, opt.FS.RootGID = uint32(os.Geteuid()), uint32(os.Getegid())
	opt.LocksMax = jobLocksMax
	defer dialPool(cl, &opt).Close()
	_, err := withSession(ctx, cl, opt, func(s *fs.Server, be fs.Backend) error {
		if err := s.Attach(ctx, be); err != nil {
			return err
		}
		if err := work(s); err != nil {
			return err
		}
		return s.SyncMount(ctx)
	})
	return err
}

// withSession gives work a new file server and a new session, closes both, and returns the session's writer. The end of
// a term does not interrupt the opening, because the next leader would wait a whole lease for the abandoned session.
func withSession(ctx context.Context, cl *cluster.Cluster, opt Options,
	work func(*fs.Server, fs.Backend) error) (blockstore.WriterID, error) {
	var server *fs.Server
	opt.FS.Logger = opt.Logger
	opt.FS.SessionEnded = func(error) { _ = server.Close(ctx) } // or its calls would wait for the next session
	checks := selfcheckrpc.Start(cl, selfcheckrpc.Options{Machine: opt.Node, Log: opt.Logger})
	defer checks.Close()
	var seen history.Tracker
	opt.FS.Failed, opt.FS.Writable = checks.Report, seen.Writable
	server, err := fs.New(opt.FS)
	if err != nil {
		return 0, err
	}
	opening, cancel := context.WithTimeout(leading.Lifetime(ctx), closeWait)
	defer cancel()
	be, err := openBackend(opening, cl, server, opt, away.Predecessor{}, &seen)
	if err != nil {
		return 0, err
	}
	err = work(server, be.parts())
	if refusal := be.log.Err(); refusal != nil { // no lock can be flushed any more, so the session ends as in a crash
		server.SessionEnded(refusal)
		be.abandon()
		return be.clerk.Session().Writer, cmp.Or(err, refusal)
	}

	closing, stop := closingContext(ctx)
	defer stop()
	err = stderrors.Join(err, server.Close(closing))
	if cerr := be.closeClerk(closing); !errors.Is(cerr, errors.KindSessionEnded) {
		err = stderrors.Join(err, cerr)
	}
	be.store.Close()
	_ = be.log.Close() // server.Close has reported what was not flushed
	return be.clerk.Session().Writer, err
}

// closingContext bounds the orderly end of a job's session. An abandoned session keeps its locks for a whole lease, so
// the end of a term does not cut that short. A node that stops allows it one more second.
func closingContext(ctx context.Context) (closing context.Context, release func()) {
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeWait)
	unwatch := context.AfterFunc(leading.Lifetime(ctx), func() { time.AfterFunc(time.Second, cancel) })
	return closing, func() {
		unwatch()
		cancel()
	}
}
