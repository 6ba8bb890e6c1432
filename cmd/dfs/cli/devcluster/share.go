package devcluster

import (
	"context"
	"crypto/rand"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"dfs/internal/auth/account"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/parse"
	"dfs/internal/client/accountrpc"
	"dfs/internal/client/config"
)

// DemoAccount is the name of the account that a dev cluster's share comes with.
const DemoAccount = "demo"

// The preferred ports of a new share. Those of dfs share enable stay free for it.
const (
	firstSFTPPort   = 7422
	firstWebDAVPort = 7443
)

// Share is the dfs serve accounts of a dev cluster.
type Share struct {
	SFTP   string `json:"sftp"`
	WebDAV string `json:"webdav"`
	PID    int    `json:"pid"`
	Error  string `json:"error,omitempty"` // why the last start has failed
}

// Wanted reports whether the last start of the cluster was with the share.
func (s Share) Wanted() bool { return s.PID != 0 || s.Error != "" }

func (s *State) shareDir() string { return filepath.Join(s.data, "share") }

func (s *State) passwordPath() string { return filepath.Join(s.shareDir(), "password") }

// ShareLog returns the path of the share's log.
func (s *State) ShareLog() string { return s.shareDir() + ".log" }

// ShareRuns reports whether the share's process lives.
func (s *State) ShareRuns() bool { return alive(s.Share.PID, s.Share.WebDAV) }

// DemoPassword returns the password of DemoAccount. Only the user who has started the cluster can read it.
func (s *State) DemoPassword() (string, error) {
	text, err := os.ReadFile(s.passwordPath())
	return strings.TrimSpace(string(text)), err
}

// startShare returns when the share serves. A cluster is useful without it, so a failure is only recorded in the state.
func startShare(ctx context.Context, state *State, children *children) error {
	err := addDemoAccount(ctx, state)
	if err == nil {
		err = runShare(ctx, state, children)
	}
	if err != nil {
		state.Share.Error = err.Error()
	}
	return state.write()
}

// addDemoAccount also resets the password of an existing account, so that the one in the banner always works.
func addDemoAccount(ctx context.Context, state *State) error {
	password, err := state.DemoPassword()
	if err != nil || account.CheckPassword(password) != nil {
		password = strings.ToLower(rand.Text()[:16])
		if err := os.MkdirAll(state.shareDir(), 0o700); err != nil {
			return err
		}
		if err := durable.Replace(state.passwordPath(), []byte(password+"\n"), 0o600); err != nil {
			return err
		}
	}
	accounts, err := accountrpc.Dial(&config.Target{Addrs: strings.Split(state.Addresses(), ",")})
	if err != nil {
		return err
	}
	defer accounts.Close()
	_, err = accounts.Change(ctx, accountrpc.Change{Name: DemoAccount, Password: []byte(password)})
	if !errors.Is(err, errors.KindNotExist) {
		return err
	}
	request := accountrpc.Addition{Name: DemoAccount, Password: []byte(password)}
	if _, _, err = accounts.Add(ctx, request); errors.Is(err, errors.KindExist) { // the home of a removed account
		request.Adopt = true
		_, _, err = accounts.Add(ctx, request)
	}
	return err
}

func runShare(ctx context.Context, state *State, children *children) (err error) {
	defer lockPorts(ctx)()
	share := &state.Share
	if err := share.choosePorts(); err != nil {
		return err
	}
	share.PID, err = children.start(state.ShareLog(), "serve", "accounts", "--cluster", state.Addresses(),
		"--sftp-listen", share.SFTP, "--webdav-listen", share.WebDAV, "--state", state.shareDir())
	if err != nil {
		return err
	}
	if err := state.write(); err != nil {
		return err
	}
	process := children.started[len(children.started)-1]
	for timeout := time.After(startWait); !replies(share.WebDAV); {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout:
			return errors.New(errors.KindTimeout, "it was not ready within %s", startWait)
		case <-process.exited:
			log := tail(process.log)
			return errors.New(errors.KindIO, "%s", log[strings.LastIndexByte(log, '\n')+1:])
		case <-time.After(processPoll):
		}
	}
	return nil
}

// choosePorts keeps each port of the previous start, unless another program has taken it.
func (s *Share) choosePorts() error {
	for _, p := range []struct {
		addr  *string
		first int
	}{{&s.SFTP, firstSFTPPort}, {&s.WebDAV, firstWebDAVPort}} {
		_, previous := parse.HostPort(*p.addr)
		port, err := strconv.Atoi(previous)
		if err != nil {
			port = p.first
		}
		l, err := listenPreferring(port)
		if err != nil {
			return err
		}
		defer l.Close() // only at the end, so that no port is chosen twice
		*p.addr = l.Addr().String()
	}
	return nil
}

// replies reports whether the HTTPS server at addr runs, which it does once both protocols are ready. Its refusal of
// a plain request is enough, and unlike a probe of SFTP leaves no failed login in the log.
func replies(addr string) bool {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return false
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Second))
	if _, err = io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n"); err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	return err == nil
}
