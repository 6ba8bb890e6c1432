package share

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"dfs/internal/base/retry"
	"dfs/internal/vocab/away"
)

const (
	// ChorePoll is how soon after a login the first chores run.
	ChorePoll = 10 * time.Second
	// choreStopWait is how long a chore's calls go on after the share's stop. An expiry renames a file and then
	// checks it before the unlink, and that check must finish. But a cluster that does not reply must not delay the stop.
	choreStopWait = 3 * time.Second
)

// Chore is regular work in an account's hidden directories.
type Chore struct {
	Name  string
	Every time.Duration
	Do    func(ctx context.Context, user *User, now time.Time) error
}

// StartChores runs chores for each account that is logged in. A share cannot act as any other account.
// If two protocols start a chore of the same name, only one of them runs it each time.
func (a *Accounts) StartChores(ctx context.Context, poll time.Duration, chores []Chore) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, chore := range chores {
		running.Go(func() {
			for retry.Sleep(ctx, poll) == nil {
				for _, user := range a.LoggedIn() {
					if a.takeTurn(chore, user) {
						chore.Run(ctx, user, time.Now(), a.log)
					}
				}
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

func (a *Accounts) takeTurn(chore Chore, user *User) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	key := user.Account + "/" + chore.Name
	isDue := time.Since(a.lastChores[key]) >= chore.Every
	if isDue {
		a.lastChores[key] = time.Now()
	}
	return isDue
}

// Run does the chore once. What an absent mount has locked waits for the next run.
func (c Chore) Run(ctx context.Context, account *User, now time.Time, log *slog.Logger) {
	ctx = away.Optional(ctx)
	calls, endCalls := context.WithCancel(account.WhileLoggedIn())
	defer endCalls()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(choreStopWait, endCalls) })()
	err := c.Do(ctx, account.ForOptionalWork(calls), now)
	if err != nil && !errors.Is(err, syscall.EBUSY) && ctx.Err() == nil {
		log.Warn(c.Name+" has failed", "account", account.Account, "error", err)
	}
}
