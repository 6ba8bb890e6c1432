package access

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/base/loglimit"
)

// requestBytesMax bounds the text of a request in the log.
const requestBytesMax = 512

// ServerOptions makes a gRPC server accept only verified peers, check each call against the table, and log
// administrative acts. The options follow cluster.ServerOptions, whose interceptors give errors their wire form.
// The handshake of creds must return an AuthInfo. node is the server's own id.
func ServerOptions(creds credentials.TransportCredentials, node string, log *slog.Logger) []grpc.ServerOption {
	e := &enforcer{node: node, log: log}
	return []grpc.ServerOption{
		grpc.Creds(creds), grpc.ChainUnaryInterceptor(e.unary), grpc.ChainStreamInterceptor(e.stream),
	}
}

// Check returns an error of KindAccess unless id may call the gRPC method with that full name.
func Check(id pki.Identity, method string) error {
	r, ok := table[method]
	if !ok {
		return errors.New(errors.KindAccess, "no role may call %s", shortName(method))
	}
	return r.check(id, shortName(method))
}

// CheckAdmin is Check for a whole command that needs the role admin. The command can then fail before its first step.
func CheckAdmin(id pki.Identity, command string) error { return adminAct.check(id, command) }

// CheckBlocks is CheckAdmin for a command that runs a file server, which would retry a refused session.
func CheckBlocks(id pki.Identity, command string) error { return blocks.check(id, command) }

func (r rule) check(id pki.Identity, what string) error {
	if id.Role == pki.RoleNode || slices.Contains(r.roles, id.Role) {
		return nil
	}
	needed := string(pki.RoleNode)
	if len(r.roles) > 0 {
		names := make([]string, len(r.roles))
		for i, role := range r.roles {
			names[i] = string(role)
		}
		needed = strings.Join(names, " or ") + "; run the command on a node"
		if id.Role == pki.RoleStorage {
			needed += " that votes"
		}
	}
	return errors.New(errors.KindAccess, "the certificate of %s does not allow %s: that needs the role %s", id, what, needed)
}

// shortName turns /dfs.block.v1.Admin/Status into Admin.Status.
func shortName(method string) string {
	return strings.ReplaceAll(method[strings.LastIndex(method, ".")+1:], "/", ".")
}

type enforcer struct {
	node     string
	log      *slog.Logger
	refusals loglimit.Refusals
}

func (e *enforcer) check(ctx context.Context, method string) error {
	id, _ := Caller(ctx) // no row lists the zero role
	if table[method].own && id.Role == pki.RoleStorage && id.Node == e.node {
		return nil
	}
	err := Check(id, method)
	if err != nil {
		e.refusals.Warn(e.log, "refused a call", "call", shortName(method), "by", id.Name, "role", id.Role)
	}
	return err
}

func (e *enforcer) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler,
) (any, error) {
	if err := e.check(ctx, info.FullMethod); err != nil {
		return nil, err
	}
	reply, err := handle(ctx, request)
	if table[info.FullMethod].audited {
		outcome := "done"
		if err != nil {
			outcome = err.Error()
		}
		e.audit(ctx, info.FullMethod, request, outcome)
	}
	return reply, err
}

func (e *enforcer) stream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler,
) error {
	if err := e.check(stream.Context(), info.FullMethod); err != nil {
		return err
	}
	if table[info.FullMethod].audited {
		stream = &auditedStream{ServerStream: stream, enforcer: e, method: info.FullMethod}
	}
	return handle(server, stream)
}

func (e *enforcer) audit(ctx context.Context, method string, request any, outcome string) {
	peer, _ := CallerPeer(ctx)
	if table[method].secret {
		request = "[hidden]"
	}
	text, outcome := token.Redact(fmt.Sprint(request)), token.Redact(outcome)
	e.log.Info("administrative act", "call", shortName(method), "by", peer.Name, "role", peer.Role,
		"key", peer.Key().String()[:16], "request", text[:min(len(text), requestBytesMax)], "outcome", outcome)
}

// auditedStream logs its first request on arrival, because the call may run for hours.
type auditedStream struct {
	grpc.ServerStream
	enforcer *enforcer
	method   string
	logged   bool
}

func (s *auditedStream) RecvMsg(request any) error {
	err := s.ServerStream.RecvMsg(request)
	if err == nil && !s.logged {
		s.logged = true
		s.enforcer.audit(s.Context(), s.method, request, "started")
	}
	return err
}
