package davd

import (
	stderrors "errors"
	"io"
	"net"
	"net/http"
	"strconv"

	"dfs/internal/base/errors"
	"dfs/share"
	"dfs/share/davd/page"
)

// formBytesMax has room for two passwords in percent-encoding.
const formBytesMax = 8 << 10

// forms are the requests of the page that WebDAV has no verb for. They lie in the virtual tree, so they hide no file.
var forms = map[string]func(*Server, http.ResponseWriter, *http.Request) error{
	"/.dfs/login": (*Server).logIn, "/.dfs/logout": (*Server).logOut, "/.dfs/password": (*Server).changePassword,
}

var (
	errNoLogin     = refusal{http.StatusUnauthorized, share.ErrWrongLogin.Error()}
	errCannotCheck = refusal{http.StatusServiceUnavailable, "the share cannot check passwords; see its log"}

	errLogoutUnsaved = refusal{http.StatusInternalServerError,
		"this browser is logged out, but the share could not record that on its disk; see its log"}
)

func connOf(r *http.Request) net.Conn {
	conn, _ := r.Context().Value(connKey{}).(net.Conn)
	return conn
}

// admit returns the user of a request, or nil if it has replied itself.
func (s *Server) admit(w http.ResponseWriter, r *http.Request) *share.User {
	if s.isProxied(r) { // a proxy reuses a user's connection for strangers
		share.LoggedOut(connOf(r))
	}
	if s.Accounts != nil && s.intercept(w, r) {
		return nil
	}
	user, err := s.identify(r)
	if err != nil {
		s.refuse(w, r, err)
		return nil
	}
	share.LoggedInAs(connOf(r), user.Account)
	return user
}

// intercept serves the forms, and refuses a change that a page of another origin has asked for.
func (s *Server) intercept(w http.ResponseWriter, r *http.Request) (replied bool) {
	w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
	if new(http.CrossOriginProtection).Check(r) != nil {
		text := "a page of another origin may not change this share"
		if s.isProxied(r) && r.Header.Get("Sec-Fetch-Site") == "" { // the check has compared Origin with Host
			text += "; if the page is this share's, the proxy must pass on the header Host (nginx: proxy_set_header Host $http_host;)"
			s.Log.Warn(text, "origin", r.Header.Get("Origin"), "host", r.Host)
		}
		http.Error(w, text, http.StatusForbidden)
		return true
	}
	name, ok := s.pathOf(r.URL)
	form := forms[name]
	if !ok || form == nil || r.Method != http.MethodPost {
		return false
	}
	r.Body = http.MaxBytesReader(w, r.Body, formBytesMax)
	if err := r.ParseForm(); err != nil {
		http.Error(w, "the form is too long, or not valid", http.StatusBadRequest)
	} else if err := form(s, w, r); err != nil {
		status, text := explain(err)
		http.Error(w, text, status)
	} else {
		w.WriteHeader(http.StatusNoContent)
	}
	return true
}

func (s *Server) identify(r *http.Request) (*share.User, error) {
	if user, err := s.cookies.find(r); user != nil || err != nil {
		return user, s.loginError(r, err)
	}
	name, password, ok := r.BasicAuth()
	switch {
	case !ok:
		return nil, errNoLogin
	case s.Accounts == nil:
		return s.only, s.loginError(r, s.passwords.check(r.Context(), s.clientOf(r), name, password))
	}
	user, err := s.Accounts.ByKnownPassword(r.Context(), s.clientOf(r), name, password)
	return user, s.loginError(r, err)
}

// loginError logs a failure without the name, because people type their passwords there too.
func (s *Server) loginError(r *http.Request, err error) error {
	if err == nil {
		return nil
	}
	s.Log.Warn("login failed", "from", s.origin(r), "error", err)
	if stderrors.Is(err, share.ErrWrongLogin) {
		return errNoLogin
	}
	return errCannotCheck
}

// refuse gives a browser no challenge that would open its own dialog. It answers a navigation with the page, which asks
// for the login or explains a folder that it cannot list.
func (s *Server) refuse(w http.ResponseWriter, r *http.Request, err error) {
	status, text := explain(err)
	destination := r.Header.Get("Sec-Fetch-Dest")
	usesPage := s.Accounts != nil && destination != ""
	needsLogin := status == http.StatusUnauthorized
	_, isInShare := s.pathOf(r.URL)
	isUnlistable := isInShare && (status == http.StatusNotFound || status == http.StatusForbidden)
	switch {
	case needsLogin && !usesPage:
		w.Header().Set("WWW-Authenticate", `Basic realm="dfs", charset="UTF-8"`)
	case usesPage && destination == "document" && (needsLogin || isUnlistable):
		page.Serve(w, status, s.Prefix)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Content-Length", strconv.Itoa(len(text)+1)) // the reply is then complete while the share lingers
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text+"\n") // the client has gone
}

// origin names a request's client for the log.
func (s *Server) origin(r *http.Request) string {
	if s.isProxied(r) {
		return s.clientOf(r).String()
	}
	return r.RemoteAddr
}

func (s *Server) logIn(w http.ResponseWriter, r *http.Request) error {
	user, err := s.Accounts.ByPassword(r.Context(), s.clientOf(r), r.PostForm.Get("name"), r.PostForm.Get("password"))
	if err != nil {
		return s.loginError(r, err)
	}
	_ = s.cookies.remove(r) // it logs a failure, which must not prevent a login
	s.setCookie(w, s.cookies.add(user))
	return nil
}

func (s *Server) logOut(w http.ResponseWriter, r *http.Request) error {
	s.setCookie(w, "")
	if s.cookies.remove(r) != nil {
		return errLogoutUnsaved
	}
	return nil
}

func (s *Server) changePassword(w http.ResponseWriter, r *http.Request) error {
	user, err := s.identify(r)
	if err != nil {
		return err
	}
	old, wanted := r.PostForm.Get("old"), r.PostForm.Get("new")
	user, err = s.Accounts.ChangePassword(r.Context(), s.clientOf(r), user.Account, old, wanted)
	if errors.Is(err, errors.KindInvalid) {
		return refusal{http.StatusBadRequest, err.Error()}
	}
	if err = s.loginError(r, err); err == errNoLogin {
		return refusal{http.StatusForbidden, "the old password is wrong"}
	} else if err != nil {
		return err
	}
	s.setCookie(w, s.cookies.add(user))
	return nil
}
