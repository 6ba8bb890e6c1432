// Package davd serves WebDAV (RFC 4918, classes 1 and 2), and listings for browsers. With accounts, a browser
// gets a file manager instead (package page).
//
// An upload goes to a file without a name, which replaces the old file only when it is complete. The reply to a PUT
// means that the file is durable and visible everywhere. A failed COPY or MOVE keeps the destination.
// WebDAV's locks live in this process, and bind only its clients. A listing is sent while it is read; a failure in
// its midst aborts the connection.
//
// Server admits a user (logins.go), and makes a request (request.go), which serves WebDAV's methods. What the page needs
// beyond WebDAV is in the files page_*.go. page_routes.go lists those queries, and hands each to the type of its job:
// pageTrash, pageUpload, nameSearch, pageThumbnail, pageVersions, pageZip or pageLinks. A job sees only the common part of
// the request (exchange.go). A request for a public link has no user, and goes to visitors.go instead.
package davd

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"dfs/internal/auth/account"
	"dfs/posixclient"
	"dfs/share"
	"dfs/share/thumbnail"
	"dfs/share/trash"
)

const (
	headerBytesMax = 32 << 10
	stopWait       = 10 * time.Second
)

// Options describes a share.
type Options struct {
	Accounts          *share.Accounts // replaces Files and Htpasswd
	Files             *posixclient.Client
	ReadOnly          bool
	Htpasswd          string         // a file, which is read for each request
	CertFile, KeyFile string         // read for each connection; "" means no TLS
	LoginsDir         string         // keeps the logins of browsers across restarts; "" keeps none
	Prefix            string         // the path of the share's URL, from ParsePrefix
	TrustedProxies    []netip.Prefix // whose X-Forwarded-For names the client
	Log               *slog.Logger
}

// Server is a WebDAV share.
type Server struct {
	Options
	passwords *passwords
	locks     *lockTable
	buffers   *share.Buffers
	only      *share.User // of a share without accounts
	cookies   *cookies
	arrivals  atomic.Uint64
	sorting   *semaphore.Weighted // bytes of listings for browsers

	thumbnails *thumbnail.Maker
	selections selections
	expiry     expiryTimes
}

// expiryTimes are the constants that a test shortens.
type expiryTimes struct{ poll, unfinishedLife time.Duration }

// New returns a share that does not listen yet.
func New(opt Options) *Server {
	return &Server{Options: opt, passwords: newPasswords(opt.Htpasswd), locks: newLockTable(), buffers: share.NewBuffers(),
		only: share.OneIdentity(opt.Files), cookies: loadCookies(opt),
		sorting: semaphore.NewWeighted(sortBytesMax), thumbnails: thumbnail.NewMaker(),
		expiry: expiryTimes{poll: share.ChorePoll, unfinishedLife: unfinishedLife}}
}

// Serve runs until ctx ends. It speaks only HTTP/1, so the limit on connections also bounds the requests.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	server := &http.Server{Handler: s, MaxHeaderBytes: headerBytesMax, ConnContext: connContext,
		ReadTimeout: share.GreetingWait, IdleTimeout: share.SilenceMax,
		ErrorLog: slog.NewLogLogger(s.Log.Handler(), slog.LevelDebug)}
	if s.CertFile != "" {
		if s.Accounts != nil {
			l = redirecting{l}
		}
		l = tls.NewListener(l, &tls.Config{GetCertificate: s.Certificate})
	}
	if s.Accounts != nil && !s.ReadOnly {
		defer s.Accounts.StartChores(ctx, s.expiry.poll, s.chores())()
	}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(l) }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopWait)
	defer cancel()
	_ = server.Shutdown(grace) // Close aborts what is left
	return server.Close()
}

func (s *Server) chores() []share.Chore {
	expire := func(ctx context.Context, user *share.User, _ time.Time) error {
		return expireUnfinished(ctx, user, s.expiry.unfinishedLife)
	}
	return append(trash.Chores(), share.Chore{Name: "expiring unfinished uploads", Every: time.Hour, Do: expire})
}

type connKey struct{}

// connContext ends with the connection, so that an evicted stranger's request stops waiting for its password check.
func connContext(_ context.Context, conn net.Conn) context.Context {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	if wrapped, ok := conn.(*redirectingConn); ok {
		conn = wrapped.Conn
	}
	return context.WithValue(share.WhileOpen(conn), connKey{}, conn)
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The sandbox keeps users' HTML and SVG files from running as pages of this origin.
	w.Header().Set("Content-Security-Policy", "sandbox allow-downloads; default-src 'none'")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "private, no-cache")
	out := &response{ResponseWriter: w, control: http.NewResponseController(w)}
	out.extendDeadline()
	defer out.extendDeadline()
	content := &body{ReadCloser: r.Body, control: out.control, arrival: s.arrivals.Add(1), ended: make(chan struct{})}
	x := &exchange{http: r.Clone(r.Context()), content: content, out: out, prefix: s.Prefix, log: s.Log}
	if v := s.linkRequestOf(x); v != nil {
		v.reply()
		return
	}
	user := s.admit(out, r)
	if user == nil {
		return
	}
	if user.IsAccount() { // the idle connections of many browsers must not make others wait
		defer share.LoggedOut(connOf(r))
	}
	content.sender = senderOf(r, user)
	x.user = user
	x.Files = user.Files
	q := &request{Server: s, exchange: x}
	if err := q.serveAcrossChanges(); err != nil {
		err = q.explainTop(freeRoomAfter(x, err, unfinishedLifeIfFull))
		q.fail(pageTrash{x}.explainFull(q.changedPath(), err))
	}
}

// senderOf tells apart the users of a share with one identity too.
func senderOf(r *http.Request, user *share.User) string {
	name, _, _ := r.BasicAuth()
	return cmp.Or(user.Account, account.Normal(name))
}

func (q *request) fail(err error) {
	if q.user.WhileLoggedIn().Err() != nil {
		err = errNoLogin
	}
	status, _ := explain(err)
	if method := q.http.Method; status >= http.StatusInternalServerError || method == http.MethodPut || method == "MOVE" {
		q.Log.Warn("request failed", "method", method, "path", q.path, "error", err)
	}
	if q.out.started { // a partial reply must not look complete
		panic(http.ErrAbortHandler)
	}
	q.out.Header().Del("ETag")
	q.out.Header().Del("Content-Disposition")
	if err == errBusy { // unlike a lock, this passes by itself
		q.out.Header().Set("Retry-After", "1")
	}
	if mayStillSend := q.streamsBody() && q.http.ContentLength != 0; mayStillSend {
		q.out.Header().Set("Connection", "close") // so net/http neither reads the rest itself, nor takes it for a request
		defer q.content.linger()
	}
	q.refuse(q.out, q.http, err)
}
