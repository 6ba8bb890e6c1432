package mounting

import (
	"context"
	"log/slog"
	"regexp"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/away"
	"dfs/internal/wire/encryptionpb"
)

// askEncryptionWait bounds one attempt to ask the leader.
const askEncryptionWait = 10 * time.Second

// secrecy keeps the names and contents of an encrypted cluster's files off this machine's disk. A nil one is off.
type secrecy struct{ isPlain atomic.Bool }

// isOn also holds until the leader has said that the cluster is not encrypted.
func (s *secrecy) isOn() bool { return s != nil && !s.isPlain.Load() }

// learn asks the leader, until that replies or cl is closed.
func (s *secrecy) learn(cl *cluster.Cluster) {
	_ = cl.AskLeader(context.Background(), askEncryptionWait, func(ctx context.Context, conn *grpc.ClientConn) error {
		state, err := encryptionpb.NewEncryptionClient(conn).Member(ctx, &encryptionpb.MemberRequest{})
		s.isPlain.Store(err == nil && state.Settings == nil || errors.Is(err, errors.KindNotImpl))
		return err
	})
}

// hide leaves only the counts of lists, because their messages may end up in a log.
func (s *secrecy) hide(lists ...*away.Files) {
	if !s.isOn() {
		return
	}
	for _, files := range lists {
		files.First = nil
	}
}

// quoted matches what %q makes of a name.
var quoted = regexp.MustCompile(`"(\\.|[^"\\])*"`)

// discreetLog leaves out the attribute "file", and the quoted names in errors, while secrecy is on.
type discreetLog struct {
	slog.Handler
	secrecy *secrecy
}

func (h discreetLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return discreetLog{h.Handler.WithAttrs(attrs), h.secrecy}
}

func (h discreetLog) Handle(ctx context.Context, r slog.Record) error {
	if !h.secrecy.isOn() {
		return h.Handler.Handle(ctx, r)
	}
	discreet := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for attr := range r.Attrs {
		if _, isError := attr.Value.Any().(error); isError || attr.Key == "cause" {
			attr.Value = slog.StringValue(quoted.ReplaceAllLiteralString(attr.Value.String(), "…"))
		}
		if attr.Key != "file" {
			discreet.AddAttrs(attr)
		}
	}
	return h.Handler.Handle(ctx, discreet)
}
