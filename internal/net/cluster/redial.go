package cluster

import (
	"context"
	stderrors "errors"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"

	"dfs/internal/base/chans"
	"dfs/internal/net/transport"
)

// The time from one failed dial to the next grows with the length of the outage. It grows slowly while there is no way
// to the node, because such dials burden no node, and a short dropout of the link should cost no lease.
const (
	refusedPauseMin, refusedPauseShare         = 50 * time.Millisecond, 0.6
	unreachablePauseMin, unreachablePauseShare = 200 * time.Millisecond, 0.02
	redialPauseMax                             = time.Second
	redialJitter                               = 0.2
)

// redialer pauses between the dials of one gRPC connection. Calls fail at once meanwhile.
//
// gRPC's own pause can be ended only by ResetConnectBackoff. That reads a map without its lock (grpc-go#9155), and so can
// end the process.
type redialer struct {
	woken chan struct{}
	begun atomic.Uint64 // the number of dials

	mu          sync.Mutex
	first, last time.Time // the starts of the dials since the connection was last ready
	foundNoWay  bool      // the outcome of the last one
}

func newRedialer() *redialer { return &redialer{woken: make(chan struct{}, 1)} }

// withoutBackoff leaves the pauses to a redialer.
func withoutBackoff() grpc.DialOption {
	return grpc.WithConnectParams(grpc.ConnectParams{
		Backoff:           backoff.Config{Multiplier: 1},
		MinConnectTimeout: redialPauseMax + connectWait + transport.SlackMax,
	})
}

// wait returns when conn may dial. After a failure, the pause is at least pauseMin.
func (r *redialer) wait(ctx context.Context, conn *grpc.ClientConn, pauseMin time.Duration) error {
	// gRPC keeps this state until the connection is ready, so it also shows a failure that has followed the dial.
	hasFailed := conn.GetState() == connectivity.TransientFailure
	if hasFailed {
		select {
		case <-time.After(max(r.pauseLeft(), pauseMin)):
		case <-r.woken:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begun.Add(1)
	r.last = time.Now()
	if !hasFailed {
		r.first = r.last
	}
	return nil
}

func (r *redialer) pauseLeft() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	least, share := refusedPauseMin, refusedPauseShare
	if r.foundNoWay {
		least, share = unreachablePauseMin, unreachablePauseShare
	}
	pause := min(max(scaled(time.Since(r.first), share), least), redialPauseMax)
	return scaled(pause, 1+redialJitter*(2*rand.Float64()-1)) - time.Since(r.last)
}

func scaled(d time.Duration, factor float64) time.Duration { return time.Duration(float64(d) * factor) }

// wake ends the current pause, or else the next one.
func (r *redialer) wake() { chans.Wake(r.woken) }

// note records a dial's outcome, and reports whether the way to the node is back.
func (r *redialer) note(dialErr error) (isBack bool) {
	op, ok := stderrors.AsType[*net.OpError](dialErr)
	foundNoWay := ok && op.Op == "dial" && !stderrors.Is(op, syscall.ECONNREFUSED)
	r.mu.Lock()
	defer r.mu.Unlock()
	isBack = r.foundNoWay && !foundNoWay
	r.foundNoWay = foundNoWay
	return isBack
}

// isUnreachable reports whether the last dial has found no way to the node.
func (r *redialer) isUnreachable() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.foundNoWay
}
