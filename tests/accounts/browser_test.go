package accounts

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"dfs/host/household"
	"dfs/share/davd"
	"dfs/share/davd/page"
	"dfs/tests/harness"
)

func pageAt(prefix string) string {
	recorder := httptest.NewRecorder()
	page.Serve(recorder, http.StatusOK, prefix)
	return recorder.Body.String()
}

func checkCookie(t *testing.T, c *http.Cookie, path string) {
	t.Helper()
	if !c.HttpOnly || !c.Secure || c.SameSite != http.SameSiteStrictMode || c.Path != path || c.Domain != "" {
		t.Errorf("the cookie is %s", c)
	}
}

func (s *site) testCookies(t *testing.T) {
	u := s.add(t, "surfer")
	w, second := s.browser(t, u), s.browser(t, u)
	checkCookie(t, w.cookie, "/")
	w.want(t, 201, "PUT /surfer/file", "text", "Origin: "+w.url, "Sec-Fetch-Site: same-origin")

	change := url.Values{"old": {u.Password}, "new": {s.secret("the surfer's next one")}}.Encode()
	for _, from := range []string{"Sec-Fetch-Site: cross-site", "Sec-Fetch-Site: same-site",
		"Origin: https://127.0.0.1:1", "Origin: null"} {
		for _, method := range []string{"PUT", "DELETE", "MOVE", "COPY", "LOCK", "PROPPATCH", "MKCOL"} {
			w.want(t, 403, method+" /surfer/file", "", from, "Destination: /shared/lured")
		}
		w.want(t, 403, "POST /.dfs/password", change, formType, from)
		w.want(t, 403, "POST /.dfs/login", loginForm(s.ben), formType, from)
		w.want(t, 403, "POST /.dfs/logout", "", from)
		header := w.want(t, 200, "GET /surfer/file", "", from).Header
		equal(t, header.Get("Cross-Origin-Resource-Policy"), "same-origin")
		equal(t, header.Get("Access-Control-Allow-Origin"), "")
	}
	s.holds(t, "surfer/file", "text")

	equal(t, w.want(t, 204, "POST /.dfs/logout", "").Cookies()[0].MaxAge, -1)
	equal(t, w.want(t, 401, "GET /surfer/file", "", "Sec-Fetch-Dest: empty").Header.Get("WWW-Authenticate"), "")
	equal(t, w.want(t, 401, "GET /surfer/", "", "Sec-Fetch-Dest: document").body, pageAt(""))
	has(t, w.want(t, 401, "GET /surfer/file", "").Header.Get("WWW-Authenticate"), "Basic")
	w.want(t, 401, "POST /.dfs/password", change, formType)

	second.want(t, 403, "POST /.dfs/password", "old=mistaken&new=long+enough", formType)
	has(t, second.want(t, 400, "POST /.dfs/password", "new=short&old="+u.Password, formType).body, "8 characters")
	w.cookie = second.want(t, 204, "POST /.dfs/password", change, formType).Cookies()[0]
	s.secret(w.cookie.Value)
	equal(t, w.list(t, "/").User, u.Name)
	second.want(t, 401, "GET /?list", "")

	plain := &web{url: "http://" + s.share.WebDAV, transport: w.transport}
	equal(t, plain.want(t, 302, "GET /surfer/", "").Header.Get("Location"), w.url+"/surfer/")
	plain.user = s.ben
	if response, err := plain.open(t, "PUT /ben/unencrypted", nil); err == nil {
		must(t, response.Body.Close())
		equal(t, response.StatusCode, http.StatusBadRequest)
	}
}

// behindNginx starts nginx with TLS and the manual's location, and returns a client of it.
func behindNginx(t *testing.T, upstream string) *web {
	front := &harness.Share{State: t.TempDir()}
	certificate := filepath.Join(front.State, household.SelfSignedCertificate)
	must(t, davd.KeepCertificate(certificate))
	front.WebDAV = harness.Nginx{Certificate: certificate, Upstream: upstream, BodyCap: "0"}.Start(t)
	return newWeb(t, front, harness.User{})
}

func (s *site) testNginx(t *testing.T) {
	share := s.Share(t, "--no-tls", "--prefix", "/dav", "--trusted-proxy", "127.0.0.1")
	w := behindNginx(t, share.WebDAV)
	equal(t, w.want(t, 401, "GET /dav/", "", "Sec-Fetch-Dest: document").body, pageAt("/dav"))
	browser := []string{"Sec-Fetch-Site: same-origin", "Origin: " + w.url, formType}
	w.cookie = w.want(t, 204, "POST /dav/.dfs/login", loginForm(s.anna), browser...).Cookies()[0]
	s.secret(w.cookie.Value)
	checkCookie(t, w.cookie, "/dav/")
	w.want(t, 201, "PUT /dav/anna/proxied", "first", browser...)
	s.Do(t, "snapshot", "create", "proxied")
	w.want(t, 201, "PUT /dav/anna/proxied", "second", browser...)
	w.want(t, 403, "DELETE /dav/anna/proxied", "", "Sec-Fetch-Site: cross-site")
	w.want(t, 201, "MKCOL /dav/anna/older-browser", "", "Origin: "+w.url)
	has(t, w.want(t, 403, "DELETE /dav/anna/proxied", "", "Origin: https://127.0.0.1:1").body, "proxy_set_header Host")
	old := parseHistory(t, w.want(t, 200, "GET /dav/anna/proxied?versions", "")).Versions[0]
	w.want(t, 201, "COPY "+old.Href, "", append(browser, "Destination: "+w.url+"/dav/anna/restored")...)
	s.holds(t, "anna/restored", "first")

	w.cookie, w.user = nil, s.ben
	w.want(t, 403, "GET /dav/anna/proxied", "")
	w.user.Password = s.secret("a stale password")
	w.want(t, 401, "GET /dav/ben/?list", "", "X-Forwarded-For: 127.9.9.9")
	has(t, read(t, share.Log), "from=127.1.")
	lacks(t, read(t, share.Log), "127.9.9.9")
	equal(t, strings.Count(read(t, share.Log), "login failed"), 1)
}
