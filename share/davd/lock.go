package davd

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	lockSecondsMax = 3600 // the lock of a client that has crashed must expire
	ownerBytesMax  = 1 << 10
)

var (
	lockScope = dav("lockscope", dav("exclusive"))
	lockType  = dav("locktype", dav("write"))
)

func (q *request) lock() error {
	if len(q.body) == 0 {
		return q.refreshLock()
	}
	l, err := q.parseLock()
	if err != nil {
		return err
	}
	old, err := q.statIfExists(q.path)
	if err != nil {
		return err
	}
	if old != nil { // or a reader could stop all writers
		if err := q.checkWritable(q.path); err != nil {
			return err
		}
	}
	if err := q.begin(change{path: q.path, name: old == nil}); err != nil {
		return err
	}
	if err := q.locks.add(l); err != nil {
		return err
	}
	status := http.StatusOK
	if old == nil {
		if err := q.withRoom(q.path, q.createEmpty); err != nil {
			q.locks.unlock(l.token)
			return err
		}
		status = http.StatusCreated
	}
	q.out.Header().Set("Lock-Token", "<"+l.token+">")
	return sendXML(q.out, status, dav("prop", q.lockDiscovery(q.path)))
}

func (q *request) createEmpty() error {
	f, err := q.Files.Open(q.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if os.IsExist(err) {
		return nil
	} else if err != nil {
		return inDirectory(err)
	}
	return f.Close()
}

func (q *request) parseLock() (lock, error) {
	info, err := parseXML(q.body, "lockinfo")
	if err != nil {
		return lock{}, err
	}
	if info.child("lockscope").child("exclusive") == nil || info.child("locktype").child("write") == nil {
		return lock{}, refusal{http.StatusNotImplemented, "there are only exclusive write locks"}
	}
	l := lock{root: strings.Clone(q.path), token: newToken(), account: q.user.Account, expires: q.lockExpiry(),
		logout: q.user.WhileLoggedIn().Done()}
	if owner := info.child("owner"); owner != nil {
		l.owner = string(dav("owner", owner.children...).document())
	}
	if len(l.owner) > ownerBytesMax {
		return lock{}, refusal{http.StatusRequestEntityTooLarge, "the lock's owner is longer than 1 KiB"}
	}
	l.deep, err = q.isDeep()
	return l, err
}

func newToken() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // it does not fail
	return fmt.Sprintf("opaquelocktoken:%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}

func (q *request) lockExpiry() time.Time {
	first, _, _ := strings.Cut(q.http.Header.Get("Timeout"), ",")
	seconds, err := strconv.Atoi(strings.TrimPrefix(first, "Second-"))
	if err != nil || seconds < 1 || seconds > lockSecondsMax {
		seconds = lockSecondsMax
	}
	return time.Now().Add(time.Duration(seconds) * time.Second)
}

func (q *request) refreshLock() error {
	lists, err := parseIf(q.http.Header.Get("If"))
	if err != nil || len(lists) == 0 {
		return refusal{http.StatusBadRequest, "a LOCK needs a body, or a lock's token in the header If"}
	}
	l, ok := q.ownLock(q.path)
	if !ok || !slices.Contains(tokensOf(lists), l.token) || !q.locks.refresh(l, q.lockExpiry()) {
		return refusal{http.StatusPreconditionFailed, "the file has no lock with this token"}
	}
	return sendXML(q.out, http.StatusOK, dav("prop", q.lockDiscovery(q.path)))
}

func (q *request) unlock() error {
	token := strings.Trim(q.http.Header.Get("Lock-Token"), "<>")
	if token == "" {
		return refusal{http.StatusBadRequest, "an UNLOCK needs the header Lock-Token"}
	}
	if l, _ := q.ownLock(q.path); l.token != token {
		return refusal{http.StatusConflict, "the file has no lock with this token"}
	}
	q.locks.unlock(token)
	q.out.WriteHeader(http.StatusNoContent)
	return nil
}

// ownLock returns the lock that covers a path, if that is the user's.
func (q *request) ownLock(name string) (lock, bool) {
	if l, ok := q.locks.find(name); ok && l.account == q.user.Account {
		return l, true
	}
	return lock{}, false
}

// lockDiscovery lets a client find its lock again after a crash or a move. Of another account's lock, it shows the
// account's name instead of the owner and the token.
func (q *request) lockDiscovery(name string) *node {
	l, ok := q.locks.find(name)
	if !ok {
		return dav("lockdiscovery")
	}
	depth := "0"
	if l.deep {
		depth = "infinity"
	}
	parts := []*node{lockType, lockScope, davText("depth", depth)}
	isOwn := l.account == q.user.Account
	if !isOwn {
		parts = append(parts, davText("owner", l.account))
	} else if owner, err := parseXML([]byte(l.owner), "owner"); err == nil {
		parts = append(parts, owner)
	}
	parts = append(parts, davText("timeout", fmt.Sprintf("Second-%.0f", max(1, time.Until(l.expires).Seconds()))))
	if isOwn {
		parts = append(parts, dav("locktoken", davText("href", l.token)))
	}
	parts = append(parts, dav("lockroot", davText("href", q.href(l.root, false))))
	return dav("lockdiscovery", dav("activelock", parts...))
}
