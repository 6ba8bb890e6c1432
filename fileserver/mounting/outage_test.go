package mounting

import (
	"context"
	"io"
	"log/slog"
	"net"
	"regexp"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"dfs/internal/base/errors"
	"dfs/internal/client/config"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/membership"
	"dfs/tests/support/historytest"
)

// host is what a dial of one address meets.
type host func(ctx context.Context) (net.Conn, error)

func failing(err error) host { return func(context.Context) (net.Conn, error) { return nil, err } }

func blackHole(ctx context.Context) (net.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func webServer(context.Context) (net.Conn, error) {
	client, server := net.Pipe()
	go func() { _, _ = io.Copy(io.Discard, server) }()
	go func() {
		_, _ = io.WriteString(server, "HTTP/1.1 400 Bad Request\r\n\r\n")
		_ = server.Close()
	}()
	return client, nil
}

type fixedInfo cluster.Info

func (f fixedInfo) Info() cluster.Info { return cluster.Info(f) }

// member is a node of the cluster a, b, c that says who leads, and has no lock service.
func member(t *testing.T, id, leader membership.NodeID) host {
	info := fixedInfo{Node: id, ClusterID: "one", Leadership: membership.Leadership{Leader: leader, Self: leader == id}}
	for _, name := range []membership.NodeID{"a", "b", "c"} {
		info.Members = append(info.Members, cluster.Member{Node: name, Address: addressOf(name), Voter: true})
	}
	server, listener := grpc.NewServer(cluster.ServerOptions(nil)...), bufconn.Listen(64<<10)
	cluster.Register(server, info)
	historytest.Register(server)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return listener.DialContext
}

func addressOf(id membership.NodeID) string { return "127.0.0.1:" + string('1'+id[0]-'a') }

// mountError mounts node a, and returns the error. Nothing listens at an address without a host.
func mountError(t *testing.T, thin bool, hosts ...host) error {
	target := &config.Target{Addrs: []string{addressOf("a")}}
	target.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		if i := int(address[len(address)-1] - '1'); i < len(hosts) {
			return hosts[i](ctx)
		}
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	c := Config{Source: "SOURCE", Target: target, Dir: t.TempDir(), Thin: thin, Wait: 3 * time.Second}
	_, err := Start(t.Context(), c, slog.New(slog.DiscardHandler))
	return err
}

func TestFailedMountNamesTheCauseFirst(t *testing.T) {
	const a, b, c = `127\.0\.0\.1:1`, `127\.0\.0\.1:2`, `127\.0\.0\.1:3`
	only := func(h ...host) func(*testing.T) []host { return func(*testing.T) []host { return h } }
	cases := map[string]func(t *testing.T) []host{
		"nothing listens at " + a + ": start the node":           only(),
		"this machine cannot reach " + a + ": check the address": only(failing(syscall.EHOSTUNREACH)),
		"no reply comes from " + a + ": check the address":       only(blackHole),
		"no dfs node seems to be behind " + a + ": correct":      only(webServer),
		"the node is busy": only(failing(errors.New(errors.KindUnavailable, "the node is busy"))),
		"the cluster has no leader, with 2 of its 3 voters missing; nothing listens at " + b + ", " + c + ": start": func(
			t *testing.T) []host {
			return []host{member(t, "a", "")}
		},
		"the nodes reply, but have elected no leader": func(t *testing.T) []host {
			return []host{member(t, "a", ""), member(t, "b", "")}
		},
		"the cluster has a leader, but did not accept the mount within 3s: try again": func(t *testing.T) []host {
			return []host{member(t, "a", "b"), member(t, "b", "b")}
		},
	}
	for cause, hosts := range cases {
		for _, thin := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) { wantOutage(t, mountError(t, thin, hosts(t)...), cause) })
		}
	}
	synctest.Test(t, func(t *testing.T) {
		err := mountError(t, false, member(t, "a", "c"), member(t, "b", "c"), blackHole)
		wantOutage(t, err, "a full mount needs the leader, node c, but no reply comes from "+c)
	})
}

func wantOutage(t *testing.T, err error, cause string) {
	t.Helper()
	isOutage := errors.Is(err, errors.KindTimeout) || errors.Is(err, errors.KindUnavailable)
	form := regexp.MustCompile(`^cannot mount SOURCE: ` + cause + `.{0,70} \(dfs status 127\.0\.0\.1:1\)$`)
	if !isOutage || !form.MatchString(err.Error()) {
		t.Errorf("got %v\nwant %v", err, form)
	}
}
