package davd

import (
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"dfs/internal/base/chans"
)

const (
	locksMax        = 4096 // of a share with one identity
	accountLocksMax = 256
)

var (
	errLocked       = refusal{http.StatusLocked, "a client has locked the file"}
	errBusy         = refusal{http.StatusLocked, "another request is changing the file"}
	errTooManyLocks = refusal{http.StatusInsufficientStorage, "the share has 4,096 locks; unlock some, or wait until they expire"}
	errAccountLocks = refusal{http.StatusInsufficientStorage, "you have 256 locks; unlock some, or wait until they expire"}
)

// lock is an exclusive write lock on a path.
type lock struct {
	root    string
	deep    bool // it covers all below root
	token   string
	account string // only this account can use the token
	owner   string // an XML document, or ""
	expires time.Time
	logout  <-chan struct{} // closed when the account's login ends; nil without an account
}

func (l lock) hasEnded(now time.Time) bool { return chans.Closed(l.logout) || !now.Before(l.expires) }

func (l lock) covers(name string) bool { return l.root == name || l.deep && contains(l.root, name) }

// change is a path that a request changes.
type change struct {
	path       string
	name       bool  // the name is made, replaced or removed, which changes its directory and all below it
	concurrent bool  // other requests may change the path meanwhile
	upload     *body // of a PUT
}

func (l lock) guards(c change) bool {
	changesRoot := c.name && (l.root == path.Dir(c.path) || contains(c.path, l.root))
	return changesRoot || l.covers(c.path)
}

// contains reports whether name is dir or below it.
func contains(dir, name string) bool {
	rest, ok := strings.CutPrefix(name, dir)
	return ok && (dir == "/" || rest == "" || rest[0] == '/')
}

// lockTable has a share's locks, and the changes in progress. At most one lock covers a path.
type lockTable struct {
	mu      sync.Mutex
	byRoot  map[string]lock
	changes map[string]change
}

func newLockTable() *lockTable {
	return &lockTable{byRoot: map[string]lock{}, changes: map[string]change{}}
}

// expire needs t.mu.
func (t *lockTable) expire() {
	now := time.Now()
	maps.DeleteFunc(t.byRoot, func(_ string, l lock) bool { return l.hasEnded(now) })
}

// find returns the lock that covers a path.
func (t *lockTable) find(name string) (_ lock, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for root := name; ; root = path.Dir(root) {
		if l, ok := t.byRoot[root]; ok && l.covers(name) && !l.hasEnded(time.Now()) {
			return l, true
		}
		if root == "/" {
			return lock{}, false
		}
	}
}

// begin admits changes if each lock that guards them is the account's, and tokens has its token. The caller must then
// call end.
func (t *lockTable) begin(changes []change, account string, tokens []string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire()
	for _, l := range t.byRoot {
		isOwn := l.account == account && slices.Contains(tokens, l.token)
		if !isOwn && slices.ContainsFunc(changes, l.guards) {
			return errLocked
		}
	}
	for _, c := range changes {
		if _, busy := t.changes[c.path]; busy {
			return errBusy
		}
	}
	for _, c := range changes {
		if !c.concurrent {
			t.changes[c.path] = c
		}
	}
	return nil
}

func (t *lockTable) end(changes []change) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range changes {
		if !c.concurrent {
			delete(t.changes, c.path)
		}
	}
}

func (t *lockTable) isChanging(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, ok := t.changes[name]
	return ok
}

// uploadTo returns the body of the PUT that is changing a path, or nil.
func (t *lockTable) uploadTo(name string) *body {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.changes[name].upload
}

// add grants a lock. The caller has begun a change of its root.
func (t *lockTable) add(l lock) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire()
	owned := 0
	for _, other := range t.byRoot {
		if other.covers(l.root) || l.covers(other.root) {
			return errLocked
		}
		if other.account == l.account {
			owned++
		}
	}
	for _, c := range t.changes {
		if c.path != l.root && l.guards(c) {
			return errBusy
		}
	}
	if l.account != "" && owned >= accountLocksMax {
		return errAccountLocks
	}
	if owned >= locksMax {
		return errTooManyLocks
	}
	t.byRoot[l.root] = l
	return nil
}

// refresh reports whether the lock still exists.
func (t *lockTable) refresh(l lock, expires time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byRoot[l.root].token != l.token {
		return false
	}
	l.expires = expires
	t.byRoot[l.root] = l
	return true
}

func (t *lockTable) unlock(token string) {
	t.remove(func(l lock) bool { return l.token == token })
}

// unlockTree ends the locks on a path and below it.
func (t *lockTable) unlockTree(name string) {
	t.remove(func(l lock) bool { return contains(name, l.root) })
}

func (t *lockTable) unlockBelow(name string) {
	t.remove(func(l lock) bool { return l.root != name && contains(name, l.root) })
}

func (t *lockTable) remove(matches func(lock) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byRoot, func(_ string, l lock) bool { return matches(l) })
}
