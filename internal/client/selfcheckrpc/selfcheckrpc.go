// Package selfcheckrpc takes failed self-checks to the leader. A failure that no leader has recorded when its process
// ends is only in that process's log.
package selfcheckrpc

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/selfcheck"
	"dfs/internal/wire/watchpb"
)

const (
	sendTimeout = 5 * time.Second
	closeWait   = 2 * time.Second
	// repeatAfter is the least time between two records of the same failure, which a bad machine may have at every write.
	repeatAfter = time.Minute
)

// Send has the leader record a failure, and gives up after a few seconds. The default machine is this host.
func Send(ctx context.Context, cl *cluster.Cluster, f selfcheck.Failure) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout+cl.Link().Slack())
	defer cancel()
	request := &watchpb.FailedCheck{Machine: cmp.Or(f.Machine, hostName()), Check: string(f.Check)}
	return cl.AskLeader(ctx, sendTimeout, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := watchpb.NewWatchClient(conn).RecordFailedCheck(ctx, request)
		return err
	})
}

func hostName() string {
	name, _ := os.Hostname() // a failure without a name still deserves its warning
	return cmp.Or(strings.ToValidUTF8(name, "?"), "unknown")
}

// Options configures a Sender.
type Options struct {
	Machine string       // this node's id; empty for the host name
	Log     *slog.Logger // may be nil
}

// Sender sends failures in the background. It runs no goroutine while it has none to send.
type Sender struct {
	opt     Options
	send    func(context.Context, selfcheck.Failure) error
	ctx     context.Context
	cancel  context.CancelFunc
	sending sync.WaitGroup

	mu       sync.Mutex
	closed   bool
	recorded map[selfcheck.Failure]time.Time // zero while the failure is being sent
}

// Start returns a Sender. Close it before cl.
func Start(cl *cluster.Cluster, opt Options) *Sender {
	opt.Log = cmp.Or(opt.Log, slog.New(slog.DiscardHandler))
	s := &Sender{opt: opt, recorded: map[selfcheck.Failure]time.Time{}}
	s.send = func(ctx context.Context, f selfcheck.Failure) error { return Send(ctx, cl, f) }
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Report is a selfcheck.Reporter.
func (s *Sender) Report(f selfcheck.Failure) {
	f.Machine = cmp.Or(f.Machine, s.opt.Machine)
	s.mu.Lock()
	defer s.mu.Unlock()
	at, known := s.recorded[f]
	isRepeat := known && (at.IsZero() || time.Since(at) < repeatAfter)
	if isRepeat || s.closed {
		return
	}
	s.recorded[f] = time.Time{}
	s.sending.Go(func() { s.deliver(f) })
}

// deliver retries after every error, until the Sender is closed.
func (s *Sender) deliver(f selfcheck.Failure) {
	err := s.send(s.ctx, f)
	if err != nil {
		s.opt.Log.Warn("the leader has not recorded a failed check yet", "check", f.Check, "because", err)
	}
	backoff := retry.Backoff{Min: time.Second, Max: time.Minute}
	for err != nil && backoff.Wait(s.ctx) == nil {
		err = s.send(s.ctx, f)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recorded[f] = time.Now()
}

// Close waits briefly for unsent failures. Later ones are discarded.
func (s *Sender) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	defer s.cancel()
	defer time.AfterFunc(closeWait, s.cancel).Stop()
	s.sending.Wait()
}
