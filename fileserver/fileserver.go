// Package fileserver runs the file system of package fs against a real cluster. It opens the session, replaces a lost one,
// and ends the session of a crashed predecessor. A mount and a node's file service each run one.
//
//	mounting          dfs mount: its options, its start and its end, and a laptop's sleep
//	router, snapview  the directory .dfs, in which users read snapshots
package fileserver

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"dfs/blockstore/blockrpc"
	"dfs/fileserver/snapview"
	"dfs/fs"
	"dfs/fuse"
	"dfs/internal/base/errors"
	"dfs/internal/client/selfcheckrpc"
	"dfs/internal/net/cluster"
	"dfs/internal/net/history"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/lockstate"
	"dfs/lockserver"
	"dfs/lockserver/lockrpc"
	"dfs/pool/poolrpc"
	"dfs/wal"
)

// closeWait bounds the end of a session that nobody waits for any more.
const closeWait = 20 * time.Second

// leftWait is how long Close waits for the clean-up of earlier sessions.
const leftWait = 5 * time.Second

// idleFlush is how soon after its last change a file server sends what is dirty.
const idleFlush = 50 * time.Millisecond

// Options says how a file server works.
type Options struct {
	// Name tells people whose session it is: host and mount point.
	Name string
	// Node is the id of the node that runs the file server, if any. Its pool disks are read first.
	Node string
	// TTL is the lease asked for; 0: the service's default (10 s).
	TTL time.Duration
	// FS are the file server's own settings; Open sets those that tie it to the cluster, the kernel and the log.
	FS fs.Options
	// PendingBytesMax bounds dirty data; 0: the log's default.
	PendingBytesMax int64
	// RescueBytesMax bounds the files that wait to be rescued; 0: the rescuer's default.
	RescueBytesMax int64
	// LocksMax bounds the cached locks; 0: the clerk's default.
	LocksMax int
	// SessionFile, if set, remembers the session on disk, so that after a crash the next process with
	// this file ends it at once. One file for each mount point.
	SessionFile string
	// MayBeAbsent lets the session outlast a dropout of the link: see package away.
	MayBeAbsent bool
	// Unsent allows SaveUnsent, and may be nil. It needs MayBeAbsent.
	Unsent *away.UnsentOptions
	// HasOneSession forbids a second session. An expired lease alone loses no session that may be absent.
	HasOneSession bool
	// Ended is called when no session may follow a lost one: with HasOneSession, or after history.ErrOther. The file
	// server refuses all calls by then. It may be nil.
	Ended func(cause error)
	// Clock tells CLOCK_BOOTTIME; nil is the kernel's. (Tests set their own.)
	Clock func() time.Duration

	Logger *slog.Logger
}

// FileServer is an fs.Server with its session, which it renews when it was lost.
type FileServer struct {
	*fs.Server
	away.Rescue

	cluster *cluster.Cluster
	opt     Options
	inval   lateInvalidator
	views   *snapview.Pool
	pool    *poolrpc.Client
	checks  *selfcheckrpc.Sender
	history history.Tracker

	ctx  context.Context // ends with Close
	stop context.CancelFunc
	wg   sync.WaitGroup
	lost chan error

	file        *sessionFile     // nil: none
	predecessor away.Predecessor // of the next session; only Open and then heal use it
	isFenced    bool             // see Options.Ended; Close reads it when heal has ended

	counters atomic.Pointer[func() lockstate.Counters] // see SetCounters

	mu  sync.Mutex
	now *backend

	leaving sync.WaitGroup // sessions that are over; their number rises in heal alone
}

// backend is what one session consists of.
type backend struct {
	holder *holder
	clerk  *lockserver.SessionClerk
	store  *blockrpc.Client
	log    *wal.Writer
	end    func() // abandon, but in tests

	history *history.Tracker
	written atomic.Pointer[blockrpc.Client] // store, for the clerk, which runs before that exists
}

// holder is the file server as one session's clerk sees it: what that clerk still does when the session is over must not
// reach the session after it.
type holder struct {
	lockserver.Holder
	over atomic.Bool
}

// PrepareRevoke passes on what a live session's clerk says.
func (h *holder) PrepareRevoke(id lockserver.LockID, to lockserver.Mode) {
	if !h.over.Load() {
		h.Holder.PrepareRevoke(id, to)
	}
}

// Revoke passes on what a live session's clerk asks.
func (h *holder) Revoke(id lockserver.LockID, to lockserver.Mode) (index uint64, open bool, err error) {
	if h.over.Load() {
		return 0, false, errors.New(errors.KindSessionEnded, "cannot revoke lock %d: the session has ended", id)
	}
	return h.Holder.Revoke(id, to)
}

// OrphansLeft passes on whether the session that is being closed leaves an orphan list.
func (h *holder) OrphansLeft() bool {
	return h.over.Load() || h.Holder.OrphansLeft()
}

// LeaseExpired passes on that a live session's lease ran out.
func (h *holder) LeaseExpired() {
	if !h.over.Load() {
		h.Holder.LeaseExpired()
	}
}

// SessionEnded passes on that this session, and not a later one, has ended.
func (h *holder) SessionEnded(cause error) {
	if !h.over.Load() {
		h.Holder.SessionEnded(cause)
	}
}

// Open opens a session with the cluster and a file server on it. ctx bounds the opening.
// The cluster stays the caller's to close, after the FileServer.
func Open(ctx context.Context, cl *cluster.Cluster, opt Options) (_ *FileServer, err error) {
	opt.Logger = cmp.Or(opt.Logger, slog.New(slog.DiscardHandler))
	f := &FileServer{cluster: cl, opt: opt, lost: make(chan error, 1)}
	f.ctx, f.stop = context.WithCancel(context.Background())
	f.pool = dialPool(cl, &opt)
	go f.pool.Prepare()
	f.checks = selfcheckrpc.Start(cl, selfcheckrpc.Options{Machine: opt.Node, Log: opt.Logger})
	defer func() {
		if err != nil {
			f.pool.Close()
			f.checks.Close()
		}
	}()
	o := opt.FS
	o.Logger = opt.Logger
	o.Quotas = quotaLeader(cl)
	o.Invalidator = &f.inval
	o.RootUID, o.RootGID = uint32(os.Geteuid()), uint32(os.Getegid())
	o.SessionEnded = func(cause error) {
		select {
		case f.lost <- cause:
		default:
		}
	}
	o.Link = cl.Link()
	o.Failed = f.checks.Report
	o.Writable = f.history.Writable
	if opt.MayBeAbsent {
		host, _ := os.Hostname() // it only labels the folders
		o.Rescue = &away.RescueOptions{Host: host, HeldBytesMax: opt.RescueBytesMax, Unsent: opt.Unsent}
	}
	if f.Server, err = fs.New(o); err != nil {
		return nil, err
	}
	f.Rescue = f.Rescuer()
	if f.views, err = newViews(cl, f.Server, o, &f.history); err != nil {
		return nil, err
	}
	if opt.SessionFile != "" {
		if f.file, err = takeSessionFile(ctx, opt.SessionFile, cl, opt.Logger); err != nil {
			opt.Logger.Warn("cannot use the session file; after a crash, other mounts will wait for this lease to expire", "error", err)
		} else {
			f.predecessor = f.file.predecessor
		}
	}
	if err := f.attach(ctx); err != nil {
		f.stop()
		if f.file != nil {
			f.file.close(false)
		}
		return nil, err
	}
	f.wg.Go(f.heal)
	return f, nil
}

// SetKernel tells the file server of the kernel's mount that caches its answers. node returns the kernel's node id
// for an inode.
func (f *FileServer) SetKernel(m *fuse.Mount, node func(fs.Ino) fs.Ino) {
	f.inval.to.Store(&kernel{m.Invalidator(), node})
	if f.file == nil {
		return
	}
	if err := f.file.cachedBy(m.Connection()); err != nil {
		f.opt.Logger.Warn("could not record the mount in the session file", "error", err)
	}
}

// Stats tells what the log holds back now.
func (f *FileServer) Stats() wal.Stats {
	held := f.DirectWrites().HeldBytes
	stats := f.current().log.Stats()
	stats.PendingBytes += held
	return stats
}

// Clerk is the present session's side of the lock service.
func (f *FileServer) Clerk() *lockserver.SessionClerk { return f.current().clerk }

func (f *FileServer) current() *backend {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.now
}

// attach opens a session and gives it to the file server.
func (f *FileServer) attach(ctx context.Context) error {
	be, err := openBackend(ctx, f.cluster, f.Server, f.opt, f.predecessor, &f.history)
	if err != nil {
		return err
	}
	be.clerk.SetReportSource(reportSource{f, be.log})
	if f.file != nil {
		if err := f.file.write(f.cluster.ID(), be.clerk.Session()); err != nil {
			f.opt.Logger.Warn("could not write the session file; after a crash, other mounts will wait for this lease to expire", "error", err)
		}
	}
	f.mu.Lock()
	f.now = be
	f.mu.Unlock()
	if err := f.Attach(ctx, be.parts()); err != nil {
		f.leave(be)
		return err
	}
	return nil
}

// openBackend opens a session whose locks s holds. After an error nothing is left open.
func openBackend(ctx context.Context, cl *cluster.Cluster, s lockserver.Holder, opt Options,
	predecessor away.Predecessor, seen *history.Tracker) (_ *backend, err error) {
	b := &backend{holder: &holder{Holder: s}, history: seen}
	b.end = b.abandon
	locks := lockrpc.Options{Name: opt.Name, TTL: opt.TTL, Holder: b.holder, Clock: opt.Clock, LocksMax: opt.LocksMax,
		Admit: b.admit, Logger: opt.Logger}
	b.clerk, err = lockrpc.New(cl, locks)
	if err != nil {
		return nil, err
	}
	if opt.MayBeAbsent {
		b.clerk.AllowAbsence(predecessor)
	}
	if err := b.clerk.Start(ctx); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			b.holder.over.Store(true)
			_ = b.clerk.Close(ctx) // if this fails, the session runs out with its lease
		}
	}()
	b.store, err = blockrpc.NewClient(cl, b.clerk.Session(), b.clerk.Epoch(),
		blockrpc.ClientOptions{Log: opt.Logger, Admitter: seen})
	if err != nil {
		return nil, err
	}
	b.written.Store(b.store)
	b.log, err = wal.NewWriter(b.store, wal.Options{PendingBytesMax: opt.PendingBytesMax, IdleFlush: idleFlush,
		Link: cl.Link(), Shortcut: b.store.Shortcut})
	if err != nil {
		b.store.Close()
		return nil, err
	}
	b.clerk.SetOnEpoch(b.store.SetEpoch)
	return b, nil
}

func (b *backend) parts() fs.Backend { return fs.Backend{Store: b.store, Clerk: b.clerk, Log: b.log} }

// leave abandons a session that is over, in the background: its clerk may be in the midst of dropping what the kernel has, which waits for
// requests that wait for the next session.
func (f *FileServer) leave(b *backend) {
	b.holder.over.Store(true)
	f.leaving.Go(b.end)
}

// abandon ends what is left of a session that is over.
func (b *backend) abandon() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = b.closeClerk(ctx) // it is over already
	b.store.Close()
	_ = b.log.Close()
}

// closeClerk closes the clerk. Its locks are given up through flushes, which wait as long as the log is open: with ctx that ends, too.
func (b *backend) closeClerk(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() { _ = b.log.Close() })
	defer stop()
	return b.clerk.Close(ctx)
}

// Close flushes, gives back what is held and ends the session. The error says what could not
// be flushed within ctx.
func (f *FileServer) Close(ctx context.Context) error {
	f.stop()
	f.wg.Wait()
	f.views.Close()
	err := f.Server.Close(ctx)
	now := f.current() // heal has ended, so it is the last one
	closing, cancel := context.WithTimeout(ctx, closeWait)
	defer cancel()
	// The session ends by itself with its lease, so waiting longer for the cluster to confirm gains nothing.
	leased, cancelLeased := context.WithTimeout(closing, now.clerk.LeaseLeft())
	defer cancelLeased()
	cerr := now.closeClerk(leased)
	ended := cerr == nil || errors.Is(cerr, errors.KindSessionEnded)
	if !ended {
		f.opt.Logger.Warn("the cluster did not confirm the end of the session; other mounts get its locks once its lease has expired", "error", cerr)
	}
	err = cmp.Or(err, now.log.Close())
	now.store.Close()
	f.pool.Close()
	f.checks.Close()
	leaving, cancelLeaving := context.WithTimeout(context.Background(), leftWait) // the cluster may have used up ctx
	defer cancelLeaving()
	f.awaitLeft(leaving)
	if f.file != nil {
		f.file.close(err == nil && ended && !f.isFenced) // the leader keeps a fenced session's orphans for its successor
	}
	return err
}

// awaitLeft waits for the ends of sessions that were over before, which may wait for a kernel that does not answer any more.
func (f *FileServer) awaitLeft(ctx context.Context) {
	left := make(chan struct{})
	go func() {
		f.leaving.Wait()
		close(left)
	}()
	select {
	case <-left:
	case <-ctx.Done():
		f.opt.Logger.Warn("could not finish cleaning up an ended session: the kernel does not reply to cache invalidations")
	}
}

// lateInvalidator passes on to an Invalidator that is known only after the file
// server was built; until then there is no kernel that caches anything.
type lateInvalidator struct{ to atomic.Pointer[kernel] }

var _ fs.Invalidator = (*lateInvalidator)(nil)

// kernel is a mount's kernel, with its node id for each inode.
type kernel struct {
	fs.Invalidator
	node func(fs.Ino) fs.Ino
}

func (l *lateInvalidator) DropData(ino fs.Ino, off, length uint64) {
	if to := l.to.Load(); to != nil {
		to.DropData(to.node(ino), off, length)
	}
}

func (l *lateInvalidator) Knows(ino fs.Ino) bool {
	to := l.to.Load()
	return to != nil && to.Knows(to.node(ino))
}

func (l *lateInvalidator) MapsDirect() bool {
	to := l.to.Load()
	return to == nil || to.MapsDirect()
}

func (l *lateInvalidator) RaiseSize(ino fs.Ino, size uint64) {
	if to := l.to.Load(); to != nil {
		to.RaiseSize(to.node(ino), size)
	}
}

func (l *lateInvalidator) DrainReleases(ctx context.Context, ino fs.Ino) {
	if to := l.to.Load(); to != nil {
		to.DrainReleases(ctx, to.node(ino))
	}
}

func (l *lateInvalidator) DropAttr(ino fs.Ino) {
	if to := l.to.Load(); to != nil {
		to.DropAttr(to.node(ino))
	}
}

func (l *lateInvalidator) DropNames(dir fs.Ino) {
	if to := l.to.Load(); to != nil {
		to.DropNames(to.node(dir))
	}
}
