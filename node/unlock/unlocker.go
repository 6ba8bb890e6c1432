package unlock

import (
	"context"
	stderrors "errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/loglimit"
	"dfs/internal/base/retry"
)

const (
	// tickEvery is the pause between meetings while there is work, and restFor the pause after a meeting without any.
	tickEvery = 200 * time.Millisecond
	restFor   = 5 * time.Second
	// disabledTick is how often a member of a cluster without encryption looks at the settings.
	disabledTick = time.Second
)

// Options says which member an Unlocker belongs to.
type Options struct {
	Store       vault.Dir // the data directory; it may be plain
	Credentials *pki.Credentials
	Addresses   func() []string // where other members may be
	Log         *slog.Logger
}

// RosterSource returns the newest roster that the node has. With ErrUnconfirmed, that roster may be an old copy. With
// another error, it is not durable yet.
type RosterSource func() (*roster.Roster, error)

// ErrUnconfirmed says that the node has not caught up with a leader since its start.
var ErrUnconfirmed = stderrors.New("no leader has confirmed the roster")

// Unlocker is one member's part in unlocking. It is safe for concurrent use.
type Unlocker struct {
	opt       Options
	stored    *roster.Roster // counts until Attach
	unlocked  chan struct{}  // wakes Await
	rewrapped atomic.Bool    // a holder should hear of that soon
	refusals  loglimit.Refusals

	mu       sync.Mutex // held while files are read or changed
	source   RosterSource
	problems map[string]error // of the last meeting with each key, and under "" of keepFiles
	meeting  map[string]bool  // by the other member's key
	handouts map[string]handout
}

// New reads the roster in the directory of the credentials.
func New(opt Options) (*Unlocker, error) {
	stored, err := roster.Load(opt.Credentials.Dir())
	if err != nil {
		return nil, err
	}
	return &Unlocker{opt: opt, stored: stored, unlocked: make(chan struct{}, 1), meeting: map[string]bool{},
		handouts: map[string]handout{}, problems: map[string]error{}}, nil
}

// Attach says that the node has opened the store, and found it to be its own. Only then are wraps and secrets changed.
func (u *Unlocker) Attach(source RosterSource) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.source = source
}

// situation is what one step relies on.
type situation struct {
	roster *roster.Roster
	store  vault.State
	// mayDelete is set on a running member of an encrypted cluster, once its roster is confirmed.
	mayDelete bool
	// mayAdd also needs a durable roster. After a crash, an older one would make a new member's wrap look abandoned,
	// or bring back an old recovery key.
	mayAdd bool
}

// observe needs mu.
func (u *Unlocker) observe() (s situation, err error) {
	var unsaved error
	s.roster = u.stored
	if u.source != nil {
		s.roster, unsaved = u.source()
	}
	if s.store, err = u.opt.Store.State(); err != nil {
		return s, err
	}
	isConfirmed := u.source != nil && !stderrors.Is(unsaved, ErrUnconfirmed)
	s.mayDelete = isConfirmed && s.store != vault.Locked && s.roster.Encryption != nil
	s.mayAdd = s.mayDelete && unsaved == nil
	return s, nil
}

// nodeWithKey returns the id of the node that has enrolled a key, or "".
func nodeWithKey(r *roster.Roster, key string) string {
	i := slices.IndexFunc(r.Entries, func(e roster.Entry) bool { return e.Key == key && e.Role == pki.RoleNode })
	if i < 0 {
		return ""
	}
	return r.Entries[i].Name
}

// Run keeps the wraps and secrets current, and meets the other members, until ctx ends.
func (u *Unlocker) Run(ctx context.Context) {
	var meetings sync.WaitGroup
	defer meetings.Wait()
	var round schedule
	for pause := time.Duration(0); retry.Sleep(ctx, pause) == nil; {
		u.mu.Lock()
		s, err := u.observe()
		u.mu.Unlock()
		if err != nil || s.roster.Encryption == nil {
			pause = disabledTick
			continue
		}
		pause = tickEvery + rand.N(tickEvery/2) // two members that call each other at once both give up
		if round.begin(s, u.rewrapped.Swap(false)) {
			_, _ = u.keepFiles() // it logs, and State reports the error
		}
		for _, addr := range u.opt.Addresses() {
			if done, isDue := round.take(addr); isDue {
				meetings.Go(func() { done(u.call(ctx, addr) || s.store == vault.Locked) })
			}
		}
	}
}

// schedule says when each address is called. The zero value is ready for use.
type schedule struct {
	last  situation
	began time.Time

	mu      sync.Mutex
	resting map[string]bool // until the next round
	calling map[string]bool
}

// begin starts a new round if there is news, or if restFor is over.
func (r *schedule) begin(s situation, hasNews bool) (isNew bool) {
	if !hasNews && s == r.last && time.Since(r.began) < restFor {
		return false
	}
	r.last, r.began = s, time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.resting = map[string]bool{}
	if r.calling == nil {
		r.calling = map[string]bool{}
	}
	return true
}

// take reports whether addr is due. The caller then calls done, and says whether the next tick should call again.
func (r *schedule) take(addr string) (done func(again bool), isDue bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.resting[addr] || r.calling[addr] {
		return nil, false
	}
	r.resting[addr] = true
	r.calling[addr] = true
	return func(again bool) {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.calling, addr)
		if again {
			delete(r.resting, addr)
		}
	}, true
}
