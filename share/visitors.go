package share

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	stderrors "errors"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/semaphore"

	"dfs/internal/auth/publiclink"
	"dfs/internal/base/errors"
	"dfs/internal/base/throttle"
	"dfs/internal/client/accountrpc"
	"dfs/internal/wire/accountpb"
)

const (
	// Visitors is the User.Account of all who open public links. They share the places and selections of one account.
	Visitors = "public links"
	// VisitsMax bounds the links that are open on one share. Each has a connection to the cluster.
	VisitsMax = 32
	// visitorWalksMax bounds the zips of all links. Each has WalksMax, so one link does not keep out the others.
	visitorWalksMax = 2 * WalksMax
	// visitIdleMax is how long a link stays open without a request.
	visitIdleMax = time.Minute
)

var (
	// ErrNoLink does not reveal whether the link has existed.
	ErrNoLink = stderrors.New("no such public link")
	// ErrTooManyVisits passes by itself.
	ErrTooManyVisits = stderrors.New("too many public links are in use; try again in a minute")
)

// Visit is a public link that is open. The root of its Files holds only the item, and cannot be listed.
type Visit struct {
	*User
	Name     string              // of the item
	AllWalks *semaphore.Weighted // of all links together

	id       string
	password []byte // a digest; nil if the link has no password
	end      context.CancelFunc
	// visitors.mu guards these.
	requests int
	lastUsed time.Time
}

// Knock is what a visitor presents.
type Knock struct {
	From             netip.Addr
	Secret, Password string
	Pass             string // from Accounts.PassFor, instead of the password
}

// visitors has the open links of a share. Its limits are apart from those of logins, so visitors lock no account out.
type visitors struct {
	guesses *throttle.Throttle[netip.Prefix]
	walks   *semaphore.Weighted
	passKey string

	mu   sync.Mutex
	open []*Visit
}

func newVisitors() *visitors {
	return &visitors{guesses: throttle.New[netip.Prefix](WrongPasswordDelay, ChecksMax),
		walks: semaphore.NewWeighted(visitorWalksMax), passKey: rand.Text()}
}

// Visit opens a link for one request, after which the caller calls Leave. It returns the item's attributes too. The
// errors are ErrNoLink, ErrWrongLogin for a missing or wrong password, ErrTooManyVisits, and failures of the cluster.
func (a *Accounts) Visit(ctx context.Context, k Knock) (*Visit, os.FileInfo, error) {
	for range 2 { // a change of the maker's keys voids the ticket, but not the link
		visit, err := a.knock(ctx, k)
		if err != nil {
			return nil, nil, err
		}
		item, err := visit.Files.WithContext(ctx).Lstat("/" + visit.Name)
		if err == nil {
			return visit, item, nil
		}
		a.Leave(visit)
		if !stderrors.Is(err, syscall.EPERM) && visit.life.Err() == nil {
			return nil, nil, err
		}
		a.visitors.close(func(other *Visit) bool { return other == visit })
	}
	return nil, nil, ErrNoLink
}

// Leave ends a request.
func (a *Accounts) Leave(visit *Visit) {
	a.visitors.mu.Lock()
	defer a.visitors.mu.Unlock()
	visit.requests--
	visit.lastUsed = time.Now()
}

// PassFor returns what a browser can keep instead of a right password, until the share restarts.
func (a *Accounts) PassFor(k Knock) (string, error) {
	aead, err := sealer(a.visitors.passKey + k.Secret)
	if err != nil {
		return "", err
	}
	return base64.RawURLEncoding.EncodeToString(aead.Seal(nil, nil, []byte(k.Password), nil)), nil
}

// passwordIn returns "" unless the pass is one of PassFor.
func (v *visitors) passwordIn(k Knock) string {
	aead, err := sealer(v.passKey + k.Secret)
	if err != nil {
		return ""
	}
	sealed, _ := base64.RawURLEncoding.DecodeString(k.Pass) // Open refuses the rest
	password, _ := aead.Open(nil, nil, sealed, nil)
	return string(password)
}

// knock limits wrong secrets and passwords as guess does. A request for an open link waits for its turn only if it tries
// a password, so that guessers do not delay those who are in.
func (a *Accounts) knock(ctx context.Context, k Knock) (*Visit, error) {
	if k.Password == "" {
		k.Password = a.visitors.passwordIn(k)
		if visit := a.visitors.join(k); visit != nil {
			return visit, nil
		}
	}
	var visit *Visit
	var failure error
	_, err := a.visitors.guesses.Check(ctx, Network(k.From), func() (bool, error) {
		if visit = a.visitors.join(k); visit == nil {
			visit, failure = a.openLink(ctx, k)
		}
		asksForPassword := stderrors.Is(failure, ErrWrongLogin) && k.Password == ""
		return failure == nil || asksForPassword, nil
	})
	return visit, cmp.Or(err, failure)
}

func passwordDigest(k Knock) []byte {
	sum := sha256.Sum256([]byte(k.Secret + k.Password))
	return sum[:]
}

// join returns nil unless the link is open, and has that password or none.
func (v *visitors) join(k Knock) *Visit {
	id, password := publiclink.IDOf(k.Secret), passwordDigest(k)
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, visit := range v.open {
		isRight := visit.password == nil || subtle.ConstantTimeCompare(visit.password, password) == 1
		if visit.id == id && isRight {
			visit.requests++
			return visit
		}
	}
	return nil
}

func (a *Accounts) openLink(ctx context.Context, k Knock) (*Visit, error) {
	grant, err := accountrpc.AskLinks(ctx, a.leader, accountpb.PublicLinksClient.Open,
		&accountpb.OpenLinkRequest{Secret: k.Secret, Password: []byte(k.Password)})
	if errors.Is(err, errors.KindNotExist) {
		return nil, ErrNoLink
	} else if err != nil {
		return nil, loginError(err)
	}
	visit := &Visit{User: &User{Account: Visitors, Walks: semaphore.NewWeighted(WalksMax), ticket: grant.GetTicket()},
		AllWalks: a.visitors.walks, Name: string(grant.GetName()), id: publiclink.IDOf(k.Secret), requests: 1}
	if grant.GetHasPassword() {
		visit.password = passwordDigest(k)
	}
	if visit.end, err = a.attach(ctx, visit.User); stderrors.Is(err, ErrWrongLogin) {
		return nil, ErrNoLink
	} else if err != nil {
		return nil, err
	}
	if other := a.visitors.join(k); other != nil { // another request was faster
		visit.end()
		return other, nil
	}
	if !a.visitors.add(visit) {
		visit.end()
		return nil, ErrTooManyVisits
	}
	return visit, nil
}

// add closes a link without requests if it needs the place.
func (v *visitors) add(visit *Visit) (ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.open) == VisitsMax {
		idle := slices.IndexFunc(v.open, func(other *Visit) bool { return other.requests == 0 })
		if idle < 0 {
			return false
		}
		v.open[idle].end()
		v.open = slices.Delete(v.open, idle, idle+1)
	}
	v.open = append(v.open, visit)
	return true
}

// close closes the links that match. Their running requests fail.
func (v *visitors) close(matches func(*Visit) bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.open = slices.DeleteFunc(v.open, func(visit *Visit) bool {
		isClosed := matches(visit)
		if isClosed {
			visit.end()
		}
		return isClosed
	})
}

func (visit *Visit) isIdle() bool {
	return visit.requests == 0 && time.Since(visit.lastUsed) > visitIdleMax
}

func (v *visitors) tickets() (tickets []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, visit := range v.open {
		tickets = append(tickets, visit.ticket)
	}
	return tickets
}
