package enrol

import (
	"cmp"
	"context"
	"crypto/x509"
	stderrors "errors"
	"net"
	"os"
	"regexp"
	"strings"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/client/enrol/exchange"
	"dfs/internal/net/transport"
)

const dialWait = 5 * time.Second

// Options configures Enrol. The zero value is ready for use.
type Options struct {
	// Name is a node's id. For another role it is the HOST in the identity's name, ROLE@HOST. "" is HostName().
	Name string
	// Place is for a node.
	Place exchange.Place
	// Wait is how long nodes that are unreachable or have no leader are retried. Zero means 30 s.
	Wait time.Duration
	// Dial opens a plain connection. Nil means TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Now is this machine's clock. Nil means time.Now.
	Now func() time.Time
}

// Enrolment is the result of Enrol.
type Enrolment struct {
	Identity pki.Identity
	Addrs    []string // of the cluster's members
}

var notInName = regexp.MustCompile(`^[^A-Za-z0-9]+|[^A-Za-z0-9_-]+`)

// HostName returns the first label of this machine's name, in a form that is valid as a node id.
func HostName() string {
	host, _ := os.Hostname() // an error leaves it empty
	host, _, _ = strings.Cut(host, ".")
	host = notInName.ReplaceAllString(host, "")
	return cmp.Or(host[:min(len(host), 63)], "host")
}

// Enrol trades t for credentials and stores them in dir, in place of any that are there. The private keys are made
// here and never leave dir. After an error or a crash, the same call can be repeated and costs no further use of t.
func Enrol(ctx context.Context, t token.Token, dir string, opt Options) (*Enrolment, error) {
	newcomer := &exchange.Newcomer{Token: t, Name: cmp.Or(opt.Name, HostName()), Place: opt.Place, Now: opt.Now}
	if err := roster.CheckName(newcomer.Name); err != nil {
		return nil, err
	}
	if newcomer.Now == nil {
		newcomer.Now = time.Now
	}
	if opt.Dial == nil {
		opt.Dial = transport.Dial
	}
	var err error
	if newcomer.Keys, err = keysFor(t, dir); err != nil {
		return nil, err
	}
	reply, err := askNodes(ctx, newcomer, opt)
	if err != nil {
		return nil, err
	}
	c, err := contentOf(reply, newcomer)
	if err != nil {
		return nil, errors.New(errors.KindCorrupt, "the cluster's reply to the enrolment is not valid: %w", err)
	}
	if err := c.save(dir); err != nil {
		return nil, err
	}
	if err := saveAttempt(dir, attempt{Token: t.Secret.Hash()}); err != nil {
		return nil, err
	}
	id, err := pki.IdentityOf(c.certs[0])
	return &Enrolment{Identity: id, Addrs: reply.Addrs}, err
}

// askNodes tries the token's addresses in turn, and again while the failure may pass.
func askNodes(ctx context.Context, n *exchange.Newcomer, opt Options) (*exchange.Reply, error) {
	deadline := time.Now().Add(cmp.Or(opt.Wait, 30*time.Second))
	backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: 2 * time.Second, Jitter: true}
	for {
		var failures []string
		var lasting error // a failure that waiting does not cure
		answered := false // by a node of the token's cluster
		for _, addr := range n.Token.Addrs {
			reply, err := askNode(ctx, n, opt, addr)
			refused := stderrors.As(err, new(exchange.RefusedError))
			switch {
			case err == nil:
				return reply, nil
			case refused && !transient(err):
				return nil, explainRefusal(err, n)
			case !transient(err):
				lasting = err
			}
			answered = answered || refused
			failures = append(failures, addr+": "+err.Error())
		}
		kind := errors.KindUnavailable
		if lasting != nil && !answered {
			kind = errors.KindOf(lasting)
		} else if time.Now().Before(deadline) && backoff.Wait(ctx) == nil {
			continue
		}
		return nil, errors.New(kind, "cannot enrol at %s", strings.Join(failures, "; nor at "))
	}
}

func askNode(ctx context.Context, n *exchange.Newcomer, opt Options, addr string) (*exchange.Reply, error) {
	dialing, cancel := context.WithTimeout(ctx, dialWait)
	defer cancel()
	conn, err := opt.Dial(dialing, addr)
	if err != nil {
		return nil, errors.New(errors.KindUnavailable, "%w", err)
	}
	return n.Ask(ctx, conn)
}

// transient reports whether another node, or the same one later, may succeed.
func transient(err error) bool {
	kind := errors.KindOf(err)
	return kind == errors.KindUnavailable || kind == errors.KindTimeout || kind == errors.KindNotLeader
}

// explainRefusal names the expiry of a token that the cluster has pruned.
func explainRefusal(err error, n *exchange.Newcomer) error {
	if errors.Is(err, errors.KindNotExist) && n.Now().After(n.Token.Expires) {
		return token.Expired(n.Token.Expires)
	}
	return err
}

func contentOf(reply *exchange.Reply, n *exchange.Newcomer) (*content, error) {
	c := &content{keys: n.Keys, trust: reply.Trust, roster: reply.Roster}
	isNode := n.Token.Role == pki.RoleNode
	if len(reply.Certificates) != len(n.Keys) || n.Token.Role.IsServer() && reply.Roster == nil {
		return nil, errors.New(errors.KindCorrupt, "it is incomplete")
	}
	for _, der := range reply.Certificates {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, err
		}
		c.certs = append(c.certs, cert)
	}
	var err error
	if isNode {
		c.ca, err = pki.ParseCA(reply.CA)
	}
	return c, err
}
