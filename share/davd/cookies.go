package davd

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/share"
)

const (
	cookieName = "__Secure-dfs"
	cookieLife = 30 * 24 * time.Hour
	// cookiesMax is the limit of an account. A further login ends the oldest.
	cookiesMax = 64
)

// cookies has the browsers that are logged in. A cookie is a random number that only its browser keeps.
type cookies struct {
	accounts *share.Accounts
	files    loginFiles
	log      *slog.Logger

	mu       sync.Mutex
	byDigest map[cookieDigest]*browserLogin
}

// cookieDigest is a cookie's SHA-256, in hex.
type cookieDigest string

type browserLogin struct {
	savedLogin
	user atomic.Pointer[share.User] // nil from a restart until the browser's next request
}

func digestOf(value string) cookieDigest {
	return cookieDigest(fmt.Sprintf("%x", sha256.Sum256([]byte(value))))
}

// loadCookies begins with the logins that an earlier process has saved.
func loadCookies(opt Options) *cookies {
	c := &cookies{accounts: opt.Accounts, files: loginFiles(opt.LoginsDir), log: opt.Log,
		byDigest: map[cookieDigest]*browserLogin{}}
	saved, err := c.files.read()
	if err != nil {
		c.log.Warn("some browsers must log in again", "error", err)
	}
	for digest, l := range saved {
		c.byDigest[digest] = &browserLogin{savedLogin: l}
	}
	return c
}

// add returns the value of a new cookie.
func (c *cookies) add(user *share.User) string {
	value := rand.Text()
	l := &browserLogin{Version: loginFileVersion, Account: user.Account, Expires: time.Now().Add(cookieLife)}
	l.user.Store(user)
	if err := c.save(l, value); err != nil {
		c.log.Warn("a browser's login will not outlast a restart", "account", user.Account, "error", err)
	}
	c.mu.Lock()
	surplus := c.surplus(user.Account)
	c.byDigest[digestOf(value)] = l
	c.mu.Unlock()
	_ = c.end(surplus) // it logs a failure
	return value
}

func (c *cookies) save(l *browserLogin, value string) (err error) {
	if c.files == "" {
		return nil
	}
	if l.Sealed, err = c.accounts.Seal(l.user.Load(), value); err != nil {
		return err
	}
	return c.files.write(digestOf(value), l.savedLogin)
}

// surplus returns the expired logins, and the account's oldest ones that leave no place for another. It needs c.mu.
func (c *cookies) surplus(account string) []cookieDigest {
	var expired, own []cookieDigest
	for digest, l := range c.byDigest {
		if time.Now().After(l.Expires) {
			expired = append(expired, digest)
		} else if l.Account == account {
			own = append(own, digest)
		}
	}
	slices.SortFunc(own, func(a, b cookieDigest) int { return c.byDigest[a].Expires.Compare(c.byDigest[b].Expires) })
	return append(expired, own[:max(0, len(own)+1-cookiesMax)]...)
}

// end ends logins in this process. After an error, a restart may make them valid again.
func (c *cookies) end(digests []cookieDigest) (err error) {
	for _, digest := range digests {
		c.mu.Lock()
		delete(c.byDigest, digest)
		c.mu.Unlock()
		err = errors.Join(err, c.files.remove(digest))
	}
	if err != nil {
		c.log.Warn("remove the file of an ended login before the share restarts", "error", err)
	}
	return err
}

// find returns nil unless the request has the cookie of a login. An error means that the leader gave no verdict.
func (c *cookies) find(r *http.Request) (*share.User, error) {
	for _, cookie := range r.CookiesNamed(cookieName) {
		if user, err := c.userOf(r.Context(), cookie.Value); !errors.Is(err, share.ErrWrongLogin) {
			return user, err
		}
	}
	return nil, nil
}

func (c *cookies) userOf(ctx context.Context, value string) (_ *share.User, err error) {
	c.mu.Lock()
	l := c.byDigest[digestOf(value)]
	c.mu.Unlock()
	if l == nil || time.Now().After(l.Expires) {
		return nil, share.ErrWrongLogin
	}
	user := l.user.Load()
	if user == nil {
		if user, err = c.accounts.Resume(ctx, l.Sealed, value); err != nil {
			return nil, err
		}
		l.user.Store(user)
	}
	if user.WhileLoggedIn().Err() != nil {
		return nil, share.ErrWrongLogin
	}
	return user, nil
}

// remove ends the logins of a request's cookies.
func (c *cookies) remove(r *http.Request) error {
	var digests []cookieDigest
	for _, cookie := range r.CookiesNamed(cookieName) {
		digests = append(digests, digestOf(cookie.Value))
	}
	return c.end(digests)
}

// setCookie removes the cookie if value is "".
func (o Options) setCookie(w http.ResponseWriter, value string) {
	cookie := &http.Cookie{Name: cookieName, Value: value, Path: hrefBelow(o.Prefix, "/", true),
		MaxAge: int(cookieLife.Seconds()), HttpOnly: true, Secure: true, SameSite: http.SameSiteStrictMode}
	if value == "" {
		cookie.MaxAge = -1
	}
	http.SetCookie(w, cookie)
}
