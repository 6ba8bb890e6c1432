package share

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	stderrors "errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"dfs/internal/auth/account"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/base/throttle"
	"dfs/internal/client/accountrpc"
	"dfs/internal/client/config"
	"dfs/internal/client/fileconn"
	"dfs/internal/net/history"
	"dfs/internal/wire/accountpb"
	"dfs/posixclient"
)

const (
	// WrongPasswordDelay is how long a wrong password holds up all passwords from its address.
	WrongPasswordDelay = time.Second
	// ChecksMax bounds the checks in progress, and so the wrong passwords per second from all addresses together.
	ChecksMax = 64

	// recheckEvery is the time between two queries for ended logins, and recheckWait bounds each.
	recheckEvery, recheckWait = time.Second, 5 * time.Second
	// copiesMax bounds the moves that copy, of all accounts together.
	copiesMax    = 3
	accountUmask = 0o022
)

// ErrWrongLogin does not reveal whether the account exists.
var ErrWrongLogin = stderrors.New("wrong user or password")

// Accounts logs the users of a share in. It keeps one connection to the cluster for each account, until the account is
// changed or removed. It is safe for concurrent use.
type Accounts struct {
	// Ended learns of history.ErrOther, after which no login works. It may be set before the first login.
	Ended func(cause error)

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	target  *config.Target
	allow   fileconn.Privileges
	leader  *accountrpc.Client
	log     *slog.Logger
	guesses *throttle.Throttle[netip.Prefix]
	copies  *semaphore.Weighted
	running sync.WaitGroup

	visitors *visitors
	rollback sync.Once

	mu     sync.Mutex
	logins map[string]*login // by account.ID
	// lastChores has the start of each chore's last run, by account and name.
	lastChores map[string]time.Time
}

// login is an account's current ticket with its connection.
type login struct {
	*User
	grant *accountpb.Login
	end   context.CancelFunc
	// password is the digest of the password, or nil. A WebDAV client sends its password with each request, and the
	// leader's check is too slow for that. Accounts.mu guards it.
	password []byte
}

// OpenAccounts fails unless a leader accepts the share's certificate. allow applies to every account.
func OpenAccounts(ctx context.Context, target *config.Target, wait time.Duration, allow fileconn.Privileges, log *slog.Logger,
) (*Accounts, error) {
	leader, err := accountrpc.Dial(target)
	if err != nil {
		return nil, err
	}
	if wait > 0 {
		leader.Wait = wait
	}
	if _, err := leader.FindEnded(ctx, nil); err != nil {
		leader.Close()
		return nil, err
	}
	a := &Accounts{target: target, allow: allow, leader: leader, log: log, logins: map[string]*login{},
		lastChores: map[string]time.Time{}, visitors: newVisitors(),
		guesses: throttle.New[netip.Prefix](WrongPasswordDelay, ChecksMax), copies: semaphore.NewWeighted(copiesMax)}
	a.ctx, a.cancel = context.WithCancel(context.WithoutCancel(ctx)) // gathered writes are still sent after a signal
	a.running.Go(a.watch)
	return a, nil
}

// Close ends all logins. No other call may be in progress.
func (a *Accounts) Close() {
	a.cancel()
	a.running.Wait()
	a.leader.Close()
}

// ByPassword returns the user with that name and password, or ErrWrongLogin.
func (a *Accounts) ByPassword(ctx context.Context, from netip.Addr, name, password string) (*User, error) {
	user, err := a.ByKnownPassword(ctx, from, name, password)
	if err == nil && a.HasEnded(user) {
		return a.ByKnownPassword(ctx, from, name, password)
	}
	return user, err
}

// ByKnownPassword is ByPassword for a protocol that sends the password with each request. It does not ask the leader
// about a password that has worked before. So the nodes may refuse the user, whose account has just been changed. The
// caller then asks HasEnded, and logs in again.
func (a *Accounts) ByKnownPassword(ctx context.Context, from netip.Addr, name, password string) (*User, error) {
	return a.guess(ctx, from, password, func() (*accountpb.Login, error) {
		if grant := a.known(name, password); grant != nil {
			return grant, nil
		}
		return a.leader.LogIn(ctx, &accountpb.LogInRequest{Name: []byte(name), Password: []byte(password)})
	})
}

// ChangePassword ends all logins of the account, and returns a new one. A wrong old password gives ErrWrongLogin.
func (a *Accounts) ChangePassword(ctx context.Context, from netip.Addr, name, old, password string) (*User, error) {
	if err := account.CheckPassword(password); err != nil {
		return nil, err
	}
	return a.guess(ctx, from, password, func() (*accountpb.Login, error) {
		return a.leader.ChangeOwnPassword(ctx, name, old, password)
	})
}

// guess runs a check within the limit on wrong passwords. After a success, the account has that password.
// Every failure counts as a wrong password. A known one gets its reply at once, so a guesser could otherwise hang up
// before the leader's verdict, and try the next.
func (a *Accounts) guess(ctx context.Context, from netip.Addr, password string, check func() (*accountpb.Login, error),
) (*User, error) {
	var grant *accountpb.Login
	var failure error
	_, err := a.guesses.Check(ctx, Network(from), func() (bool, error) {
		grant, failure = check()
		return failure == nil, nil
	})
	if isRecovered := errors.Is(failure, errors.KindForeign); isRecovered && a.Ended != nil {
		a.Ended(history.ErrOther)
	}
	if err := cmp.Or(err, loginError(failure)); err != nil {
		return nil, err
	}
	l, err := a.enter(ctx, grant)
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	l.password = digest(grant, password)
	return l.User, nil
}

// loginError turns a node's verdict into ErrWrongLogin, but not its refusal of the share's certificate.
func loginError(err error) error {
	if _, isRefused := stderrors.AsType[*errors.Refusal](err); errors.Is(err, errors.KindPermission) && !isRefused {
		return ErrWrongLogin
	}
	return err
}

func digest(grant *accountpb.Login, password string) []byte {
	sum := sha256.Sum256([]byte(grant.GetTicket() + password))
	return sum[:]
}

// known returns nil unless the account's login was made with this password.
func (a *Accounts) known(name, password string) *accountpb.Login {
	a.mu.Lock()
	defer a.mu.Unlock()
	l := a.logins[account.ID(name)]
	if l == nil || subtle.ConstantTimeCompare(l.password, digest(l.grant, password)) != 1 {
		return nil
	}
	return l.grant
}

// OfferKey returns ErrWrongLogin unless the account has the public key. The caller calls enter once the client has
// proved that it has the private key.
func (a *Accounts) OfferKey(ctx context.Context, name string, publicKey []byte) (enter func() (*User, error), _ error) {
	grant, err := a.leader.LogIn(ctx, &accountpb.LogInRequest{Name: []byte(name), PublicKey: publicKey})
	if err != nil {
		return nil, loginError(err)
	}
	return func() (*User, error) {
		l, err := a.enter(ctx, grant)
		if err != nil {
			return nil, err
		}
		return l.User, nil
	}, nil
}

// enter returns the login of a grant, and connects if that is new.
func (a *Accounts) enter(ctx context.Context, grant *accountpb.Login) (*login, error) {
	id := account.ID(grant.GetName())
	a.mu.Lock()
	current := a.logins[id]
	a.mu.Unlock()
	if current != nil && current.grant.GetTicket() == grant.GetTicket() {
		return current, nil
	}
	l, err := a.connect(ctx, grant)
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch current = a.logins[id]; {
	case current == nil:
	case current.grant.GetTicket() == grant.GetTicket(): // another request was faster
		l.end()
		return current, nil
	case current.grant.GetVersion() > grant.GetVersion(): // the account has changed meanwhile
		l.end()
		return nil, ErrWrongLogin
	default:
		current.end()
	}
	a.logins[id] = l
	return l, nil
}

func (a *Accounts) connect(ctx context.Context, grant *accountpb.Login) (l *login, err error) {
	l = &login{grant: grant, User: &User{Account: grant.GetName(), uid: grant.GetUid(), ticket: grant.GetTicket(),
		mover: &Mover{all: a.copies}, Sessions: semaphore.NewWeighted(SessionsMax), Walks: semaphore.NewWeighted(WalksMax)}}
	l.end, err = a.attach(ctx, l.User)
	return l, err
}

// attach gives a user a connection with its ticket, until end is called.
func (a *Accounts) attach(ctx context.Context, user *User) (end context.CancelFunc, _ error) {
	dialing, cancel := context.WithCancel(a.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	target := &config.Target{Addrs: a.addresses(), Dial: a.target.Dial} // without Config: the share renews the certificate
	files, err := posixclient.Options{Umask: accountUmask, Wait: a.leader.Wait}.Dial(dialing, target,
		fileconn.Options{Ticket: user.ticket, Allow: a.allow, Name: "share of " + user.Account, Ended: a.historyEnded})
	if err != nil {
		return nil, loginError(err) // the account may have changed since the grant
	}
	user.life, end = context.WithCancel(a.ctx)
	user.Files = files.WithContext(user.life)
	a.running.Go(func() {
		<-user.life.Done()
		_ = files.Close() // it does not fail
	})
	return end, nil
}

func (a *Accounts) historyEnded(cause error) {
	a.rollback.Do(a.reportRollback)
	if a.Ended != nil {
		a.Ended(cause)
	}
}

// addresses keeps the order of the configuration, so that an account uses the same node as other clients of this machine.
func (a *Accounts) addresses() []string {
	addrs := slices.Clone(a.target.Addrs)
	for _, member := range a.leader.Members() {
		if !slices.Contains(addrs, member) {
			addrs = append(addrs, member)
		}
	}
	return addrs
}

// HasEnded asks the leader whether the user's account was changed or removed, and ends the login if so.
func (a *Accounts) HasEnded(user *User) bool {
	if user.life.Err() == nil {
		a.recheck()
	}
	return user.life.Err() != nil
}

func (a *Accounts) watch() {
	for retry.Sleep(a.ctx, recheckEvery) == nil {
		a.recheck()
	}
}

// recheck ends the logins and visits whose tickets the nodes refuse. Without a leader they stay, so that they outlast an
// outage.
func (a *Accounts) recheck() {
	a.visitors.close((*Visit).isIdle)
	tickets := append(a.tickets(), a.visitors.tickets()...)
	if len(tickets) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(a.ctx, recheckWait)
	defer cancel()
	ended, _ := a.leader.FindEnded(ctx, tickets)
	a.end(ended)
	a.visitors.close(func(visit *Visit) bool { return slices.Contains(ended, visit.ticket) })
}

// LoggedIn returns the accounts that have logged in since the share's start, and have not been changed since.
func (a *Accounts) LoggedIn() (users []*User) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, l := range a.logins {
		users = append(users, l.User)
	}
	return users
}

func (a *Accounts) tickets() (tickets []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, l := range a.logins {
		tickets = append(tickets, l.grant.GetTicket())
	}
	return tickets
}

func (a *Accounts) end(tickets []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, l := range a.logins {
		if slices.Contains(tickets, l.grant.GetTicket()) {
			a.log.Info("ending the logins of an account that was changed or removed", "account", l.Account)
			l.end()
			delete(a.logins, id)
		}
	}
}
