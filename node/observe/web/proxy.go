package web

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
)

// Proxy lets a browser on this machine reach a node's server with the caller's credentials. Other users of the machine
// can reach its port too, so every path begins with a secret. A cookie would not do: browsers send it to all ports.
type Proxy struct {
	Addr string // host:port
	URL  string // for the browser; it contains the secret

	http      *http.Server
	transport *http.Transport // nil after StartLocal
}

// StartProxy checks that the node's server at target accepts creds, and then serves on the loopback address listen.
func StartProxy(ctx context.Context, listen, target string, creds *pki.Credentials, log *slog.Logger) (*Proxy, error) {
	transport := nodeTransport(creds)
	p, err := StartLocal(listen, &httputil.ReverseProxy{
		Transport: transport, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "https", Host: target})
			r.Out.Host = pki.ServerName(pki.RoleNode)
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, "the node at "+target+" does not reply: "+err.Error(), http.StatusBadGateway)
		},
	}, log)
	if err != nil {
		return nil, err
	}
	p.transport = transport
	if err := p.probe(ctx, target); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// StartLocal is StartProxy for a handler in this process.
func StartLocal(listen string, handler http.Handler, log *slog.Logger) (*Proxy, error) {
	if _, _, err := net.SplitHostPort(listen); err != nil || !parse.IsLoopback(hostOf(listen)) {
		return nil, errors.New(errors.KindInvalid, "--listen %q is not a loopback host:port, such as 127.0.0.1:7481", listen)
	}
	listener, err := net.Listen("tcp", listen)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "--listen %s: %w", listen, err)
	}
	secret, addr := rand.Text(), listener.Addr().String()
	p := &Proxy{Addr: addr, URL: "http://" + addr + "/" + secret + "/", http: newHTTPServer(log)}
	p.http.Handler = newGate(Options{}, nil, requireSecret(secret, handler))
	go func() { _ = p.http.Serve(limitConns(p.http, listener)) }() // it ends with Close
	return p, nil
}

// Close closes the port and all connections.
func (p *Proxy) Close() {
	_ = p.http.Close() // its only error is the listener's
	if p.transport != nil {
		p.transport.CloseIdleConnections()
	}
}

func (p *Proxy) probe(ctx context.Context, target string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+target+"/healthz", nil)
	if err != nil {
		return errors.New(errors.KindInvalid, "%q is not host:port: %w", target, err)
	}
	request.Host = pki.ServerName(pki.RoleNode)
	reply, err := p.transport.RoundTrip(request)
	if err != nil {
		return errors.New(errors.KindUnavailable, "no console at %s: %w; is that the --http address of a node?", target, err)
	}
	defer reply.Body.Close()
	if reply.StatusCode == http.StatusForbidden {
		text, _ := io.ReadAll(io.LimitReader(reply.Body, 1024)) // a part of the reason is better than none
		return errors.New(errors.KindPermission, "the node at %s refuses: %s", target, strings.TrimSpace(string(text)))
	}
	return nil
}

func requireSecret(secret string, next http.Handler) http.Handler {
	next = http.StripPrefix("/"+secret, next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		given, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		if subtle.ConstantTimeCompare([]byte(given), []byte(secret)) != 1 {
			refuse(w, http.StatusForbidden, "open the whole address that dfs console has printed")
			return
		}
		next.ServeHTTP(w, r)
	})
}

// nodeTransport presents creds, and talks only to nodes of their cluster.
func nodeTransport(creds *pki.Credentials) *http.Transport {
	return &http.Transport{
		DialContext:         (&net.Dialer{Timeout: ReadTimeout}).DialContext,
		TLSHandshakeTimeout: ReadTimeout, ResponseHeaderTimeout: WriteTimeout, IdleConnTimeout: IdleTimeout / 2,
		TLSClientConfig: &tls.Config{
			MinVersion:           tls.VersionTLS13,
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return creds.TLSCertificate(), nil },
			NextProtos:           []string{"http/1.1"}, // the cluster's own port then refuses the handshake
			InsecureSkipVerify:   true,                 // VerifyConnection checks the CA, the cluster and the role instead of a host name
			VerifyConnection: func(state tls.ConnectionState) error {
				peer, err := pki.Verify(state.PeerCertificates, creds.Material().CAs)
				if err != nil {
					return err
				}
				if peer.Role != pki.RoleNode {
					return errors.New(errors.KindForeign, "it has the certificate of %s", peer.Identity)
				}
				return peer.CheckDates(time.Now())
			},
		},
	}
}
