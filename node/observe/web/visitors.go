package web

import (
	"context"
	"crypto/x509"
	"sync"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/webpb"
)

const (
	// recheckAfter is how long a mount relies on a node's reply about a visitor.
	recheckAfter = 5 * time.Second
	// checkTimeout bounds the question to the nodes.
	checkTimeout = 2 * time.Second
	// visitorsMax bounds the replies that a mount remembers.
	visitorsMax = 256
)

// RegisterVisitors lets mounts ask this node whether a visitor is enrolled. creds is nil on a plain node.
func RegisterVisitors(server grpc.ServiceRegistrar, creds *pki.Credentials, admit Admit) {
	webpb.RegisterVisitorsServer(server, &visitorService{creds: creds, admit: admit})
}

type visitorService struct {
	webpb.UnimplementedVisitorsServer
	creds *pki.Credentials
	admit Admit
}

func (s *visitorService) Check(ctx context.Context, request *webpb.CheckRequest) (*webpb.CheckResponse, error) {
	if s.creds == nil {
		return nil, errors.New(errors.KindInvalid, "this cluster is plain, so it has no certificates")
	}
	var chain []*x509.Certificate
	for _, der := range request.GetChain()[:min(len(request.GetChain()), pki.ChainMax+1)] {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, errors.New(errors.KindInvalid, "the visitor's certificate does not parse: %w", err)
		}
		chain = append(chain, cert)
	}
	peer, err := pki.Verify(chain, s.creds.Material().CAs)
	if err != nil {
		return nil, errors.New(errors.KindPermission, "%v", err)
	}
	id, err := s.admit(ctx, peer, chain)
	if err != nil {
		return nil, err
	}
	return &webpb.CheckResponse{Role: string(id.Role)}, nil
}

// Visitors is the Admit of a mount or a locked member, which has no current list of enrolled keys and asks the nodes.
// While no node replies, their last reply about a key stays in force, so that monitoring goes on during an outage.
type Visitors struct {
	Addrs func() []string // of the nodes
	Dial  cluster.Dialer
	// Fallback, if set, decides on a new key while no node replies.
	Fallback func(pki.Peer) (pki.Identity, error)

	mu    sync.Mutex
	known map[pki.Fingerprint]visitor
}

type visitor struct {
	role    pki.Role
	refusal error
	checked time.Time
}

// Admit implements the type Admit.
func (v *Visitors) Admit(ctx context.Context, p pki.Peer, chain []*x509.Certificate) (pki.Identity, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	last, known := v.known[p.Key()]
	if !known || time.Since(last.checked) > recheckAfter {
		switch role, err := v.ask(ctx, chain); {
		case err == nil || errors.Is(err, errors.KindPermission):
			last = visitor{role: role, refusal: err}
		case !known && v.Fallback != nil:
			id, refusal := v.Fallback(p)
			last = visitor{role: id.Role, refusal: refusal}
		case !known:
			return pki.Identity{}, errors.New(errors.KindUnavailable, "no node can confirm the certificate now: %v", err)
		}
		if v.known == nil || !known && len(v.known) >= visitorsMax {
			v.known = map[pki.Fingerprint]visitor{}
		}
		last.checked = time.Now()
		v.known[p.Key()] = last
	}
	p.Role = last.role
	return p.Identity, last.refusal
}

// ask returns the first verdict of any node.
func (v *Visitors) ask(ctx context.Context, chain []*x509.Certificate) (pki.Role, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkTimeout) // hanging up must not skip the check
	defer cancel()
	addrs := v.Addrs()
	nodes, err := cluster.Dial(addrs, cluster.Options{Dialer: v.Dial})
	if err != nil {
		return "", err
	}
	defer nodes.Close()
	request := new(webpb.CheckRequest)
	for _, cert := range chain {
		request.Chain = append(request.Chain, cert.Raw)
	}
	replies := make(chan visitor, len(addrs))
	for _, addr := range addrs {
		go func() { replies <- askNode(ctx, nodes, addr, request) }()
	}
	var reply visitor
	for range addrs {
		if reply = <-replies; reply.refusal == nil || errors.Is(reply.refusal, errors.KindPermission) {
			break
		}
	}
	return reply.role, reply.refusal
}

func askNode(ctx context.Context, nodes *cluster.Cluster, addr string, request *webpb.CheckRequest) visitor {
	conn, err := nodes.Conn(addr)
	if err != nil {
		return visitor{refusal: err}
	}
	reply, err := webpb.NewVisitorsClient(conn).Check(ctx, request)
	return visitor{role: pki.Role(reply.GetRole()), refusal: err}
}
