package davd

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"dfs/share"
)

func withCookies(values ...string) *http.Request {
	r := &http.Request{Header: http.Header{}}
	for _, value := range values {
		r.AddCookie(&http.Cookie{Name: cookieName, Value: value})
	}
	return r
}

func TestCookiesAreBoundedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := loadCookies(Options{})
		find := func(values ...string) *share.User {
			user, err := c.find(withCookies(values...))
			must(t, err)
			return user
		}
		anna, ben := share.OneIdentity(nil), share.OneIdentity(nil)
		anna.Account, ben.Account = "anna", "ben"
		bens := c.add(ben)
		var annas []string
		for range cookiesMax + 1 {
			time.Sleep(time.Second)
			annas = append(annas, c.add(anna))
		}
		if find(annas[0], "") != nil || find("stale", annas[1]) != anna {
			t.Error("a further login has not ended exactly the oldest")
		}
		if find(bens) != ben {
			t.Error("anna's logins have ended ben's")
		}
		time.Sleep(cookieLife + time.Second)
		if find(annas...) != nil {
			t.Error("an expired cookie works")
		}
		c.add(ben)
		if len(c.byDigest) != 1 {
			t.Errorf("%d cookies take memory", len(c.byDigest))
		}
	})
}

func TestCookieAttributes(t *testing.T) {
	for value, want := range map[string]string{
		"value": "__Secure-dfs=value; Path=/my%20dav/; Max-Age=2592000; HttpOnly; Secure; SameSite=Strict",
		"":      "__Secure-dfs=; Path=/my%20dav/; Max-Age=0; HttpOnly; Secure; SameSite=Strict",
	} {
		reply := httptest.NewRecorder()
		Options{Prefix: "/my dav"}.setCookie(reply, value)
		if got := reply.Header().Get("Set-Cookie"); got != want {
			t.Errorf("got %s", got)
		}
	}
}
