package davd

import (
	"context"
	"sync"
	"syscall"
	"time"

	"dfs/internal/base/retry"
	"dfs/internal/serve"
	"dfs/internal/vocab/away"
)

const (
	expiryEvery = time.Hour
	// expiryPoll is how soon after a login the first expiry runs.
	expiryPoll = 10 * time.Second
	// expiryStopWait is how long an expiry's calls go on after the share's stop. The expiry renames a file and then
	// checks it before the unlink, and that check must finish. But a cluster that does not reply must not delay the stop.
	expiryStopWait = 3 * time.Second
)

// expiryTimes are the constants that a test shortens.
type expiryTimes struct{ poll, unfinishedLife time.Duration }

// startExpiry runs expire for each account that is logged in. A share cannot act as any other account.
func (s *Server) startExpiry(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		last := map[string]time.Time{} // by account
		for retry.Sleep(ctx, s.expiry.poll) == nil {
			for _, user := range s.Accounts.LoggedIn() {
				if time.Since(last[user.Account]) >= expiryEvery {
					last[user.Account] = time.Now()
					s.expire(ctx, user, time.Now())
				}
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// expire removes what has outlived its time in an account's hidden directories. What an absent mount has locked waits for
// the next expiry.
func (s *Server) expire(ctx context.Context, account *serve.User, now time.Time) {
	ctx = away.Optional(ctx)
	calls, endCalls := context.WithCancel(account.WhileLoggedIn())
	defer endCalls()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(expiryStopWait, endCalls) })()
	user := account.ForOptionalWork(calls)
	failures := map[string]error{
		"the trash":          expireTrash(ctx, user, now),
		"unfinished uploads": expireUnfinished(ctx, user, s.expiry.unfinishedLife),
	}
	for what, err := range failures {
		if unless(syscall.EBUSY, err) != nil && ctx.Err() == nil {
			s.Log.Warn("expired files remain", "of", what, "account", user.Account, "error", err)
		}
	}
}
