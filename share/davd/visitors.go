package davd

import (
	_ "embed"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"syscall"

	"dfs/internal/auth/publiclink"
	"dfs/share"
	"dfs/share/davd/page"
)

const passCookie = "__Secure-dfs-link"

// gonePage is the reply to every address that leads nowhere, whatever the reason.
//
//go:embed gone.html
var gonePage string

// linkRequest is a request below publiclink.Dir. Its exchange has the link as its prefix, and a path without the secret. So
// the secret reaches no log. The request's login, if it has one, counts for nothing.
type linkRequest struct {
	*request
	knock share.Knock
	item  os.FileInfo
}

// linkRequestOf returns nil unless the request is for a public link.
func (s *Server) linkRequestOf(x *exchange) *linkRequest {
	name, isInShare := s.pathOf(x.http.URL)
	rest, isLink := strings.CutPrefix(name+"/", publiclink.Dir)
	if s.Accounts == nil || !isInShare || !isLink {
		return nil
	}
	secret, below, _ := strings.Cut(rest, "/")
	x.prefix += publiclink.Dir + secret
	x.path = clean(below)
	x.sentPath = x.path
	v := &linkRequest{request: &request{Server: s, exchange: x}, knock: share.Knock{From: s.clientOf(x.http), Secret: secret}}
	if pass, err := x.http.Cookie(passCookie); err == nil {
		v.knock.Pass = pass.Value
	}
	_, v.knock.Password, _ = x.http.BasicAuth()
	return v
}

func (v *linkRequest) reply() {
	v.out.Header().Set("Referrer-Policy", "no-referrer")
	v.out.Header().Set("X-Robots-Tag", "noindex, nofollow")
	v.out.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
	v.out.Header().Set("Vary", "Accept")
	if err := v.serve(); err != nil {
		v.fail(err)
	}
}

func (v *linkRequest) serve() error {
	isUnlock := v.http.Method == http.MethodPost && v.http.URL.RawQuery == "unlock"
	if isUnlock {
		posted, err := v.readContent(formBytesMax, "the form is too long")
		if err != nil {
			return err
		}
		form, _ := url.ParseQuery(string(posted)) // a damaged field counts as missing
		v.knock.Password = form.Get("password")
	}
	visit, item, err := v.Accounts.Visit(v.http.Context(), v.knock)
	if err != nil {
		return err
	}
	defer v.Accounts.Leave(visit)
	share.LoggedInAs(connOf(v.http), share.Visitors)
	defer share.LoggedOut(connOf(v.http))
	v.user = visit.User
	v.Files = visit.Files
	v.item = item
	if isUnlock {
		return v.unlock()
	}
	if v.path, err = v.storedPath(v.path); err != nil {
		return err
	}
	err = v.route(visit)
	if err != nil && visit.WhileLoggedIn().Err() != nil {
		return share.ErrNoLink
	}
	return err
}

// route lists all that a visitor can ask for.
func (v *linkRequest) route(visit *share.Visit) error {
	zip := pageZip{exchange: v.exchange, buffers: v.buffers, selections: &v.selections}
	walk := func(handle func() error) error { return limited(visit.AllWalks, asWalk(v.exchange, handle)) }
	switch v.pageQuery() {
	case "GET list":
		return v.list()
	case "GET thumbnail":
		if v.http.URL.Query().Get("thumbnail") != "" { // an entry of a trash
			return share.ErrNoLink
		}
		return pageThumbnail{exchange: v.exchange, maker: v.thumbnails}.send()
	case "GET zip":
		return walk(zip.sendFolder)
	case "POST select":
		return walk(zip.addSelection)
	case "GET selection":
		return walk(zip.sendSelection)
	}
	if v.http.Method == http.MethodGet || v.http.Method == http.MethodHead { // with any other query, such as a chat program adds
		return v.show()
	}
	return refusal{http.StatusMethodNotAllowed, "a public link is read-only"}
}

func (v *linkRequest) wantsPage() bool {
	return strings.Contains(v.http.Header.Get("Accept"), "text/html") && !v.http.URL.Query().Has("download")
}

// show gives a browser the page, and a program such as curl the file.
func (v *linkRequest) show() error {
	stat, err := v.Files.Stat(v.path)
	if err != nil {
		return err
	}
	if !stat.IsDir() && !v.wantsPage() {
		return v.get()
	}
	page.Serve(v.out, http.StatusOK, v.prefix)
	return nil
}

func (v *linkRequest) list() error {
	if _, err := v.statFolder(); err != nil {
		return err
	}
	const head = `"user":"","writable":false,"total":0,"used":0,"available":0`
	if v.path == "/" {
		return sendEntries(v.exchange, head, func(use func([]os.FileInfo) error) error { return use([]os.FileInfo{v.item}) })
	}
	return sendEntries(v.exchange, head, v.readPages)
}

// unlock follows a right password. The cookie goes only to this link, also when the address is opened from a mail.
func (v *linkRequest) unlock() error {
	pass, err := v.Accounts.PassFor(v.knock)
	if err != nil {
		return err
	}
	http.SetCookie(v.out, &http.Cookie{Name: passCookie, Value: pass, Path: hrefBelow(v.prefix, "/", true),
		HttpOnly: true, Secure: true, SameSite: http.SameSiteLaxMode})
	return v.sendStatus(http.StatusNoContent, nil)
}

func (v *linkRequest) fail(err error) {
	if v.out.started { // a partial reply must not look complete
		panic(http.ErrAbortHandler)
	}
	v.out.Header().Del("ETag")
	v.out.Header().Del("Content-Disposition")
	hasEnded := errors.Is(err, share.ErrNoLink) || errors.Is(err, syscall.EPERM)
	switch status, text := explain(v.unlessAborted(err)); {
	case hasEnded, status == http.StatusNotFound:
		v.out.Header().Set("Content-Type", "text/html; charset=utf-8")
		v.out.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'")
		v.out.WriteHeader(http.StatusNotFound)
		_, _ = io.WriteString(v.out, gonePage) // the visitor has gone
	case errors.Is(err, share.ErrWrongLogin):
		v.askForPassword()
	case errors.Is(err, share.ErrTooManyVisits):
		http.Error(v.out, err.Error(), http.StatusTooManyRequests)
	case status == http.StatusServiceUnavailable:
		v.Log.Warn("a request for a public link failed", "link", publiclink.IDOf(v.knock.Secret), "error", err)
		http.Error(v.out, "the server's storage is not available at the moment; try again later", status)
	default:
		http.Error(v.out, text, status)
	}
}

// askForPassword gives a browser no challenge that would open its own dialog.
func (v *linkRequest) askForPassword() {
	if v.knock.Password != "" {
		v.Log.Warn("wrong password for a public link", "link", publiclink.IDOf(v.knock.Secret), "from", v.origin(v.http))
	}
	if v.wantsPage() {
		page.Serve(v.out, http.StatusUnauthorized, v.prefix)
		return
	}
	if v.http.Header.Get("Sec-Fetch-Dest") == "" {
		v.out.Header().Set("WWW-Authenticate", `Basic realm="dfs link", charset="UTF-8"`)
	}
	http.Error(v.out, "this link needs its password, as in: curl -fLO -u :PASSWORD ADDRESS", http.StatusUnauthorized)
}
