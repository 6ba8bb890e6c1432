package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	// pgbenchScale gives each of 8 clients a branch. With fewer, the clients would mostly wait for each other's locks.
	pgbenchScale = 8
	// othersMayPass is the mode of a directory above PostgreSQL's data.
	othersMayPass = 0o711
)

// postgres runs the programs of Debian's PostgreSQL. Its server listens only on a Unix socket in dir.
type postgres struct {
	programs string
	dir      string              // only its user may enter it
	user     *syscall.Credential // nil unless the benchmark runs as root, which PostgreSQL refuses
}

// template is a database with pgbench's tables, on the local disk.
func (p *postgres) template() string { return filepath.Join(p.dir, "template") }

// preparePostgres finds PostgreSQL, and makes the template.
func (c config) preparePostgres() (*postgres, error) {
	servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres") // the pattern is valid
	if len(servers) == 0 {
		return nil, notInstalled("PostgreSQL")
	}
	p := &postgres{programs: filepath.Dir(servers[len(servers)-1]), dir: filepath.Join(c.dir, "postgres")}
	if err := cmp.Or(os.Chmod(c.dir, othersMayPass), os.Mkdir(p.dir, 0o700), p.leaveRoot()); err != nil {
		return nil, err
	}
	ctx := context.Background()
	if _, err := p.output(ctx, "initdb", "--auth", "trust", "--no-sync", p.template()); err != nil {
		return nil, fmt.Errorf("%w (the user postgres must be able to reach the directory of -dir)", err)
	}
	withoutLog := []string{"--fsync=off", "--wal-level=minimal", "--max-wal-senders=0"}
	return p, p.withServer(p.template(), withoutLog, func() error {
		_, err := p.output(ctx, "pgbench", "--initialize", "--quiet", "--scale", fmt.Sprint(pgbenchScale))
		return err
	})
}

// leaveRoot chooses the user postgres in place of root.
func (p *postgres) leaveRoot() error {
	if os.Geteuid() != 0 {
		return nil
	}
	account, err := user.Lookup("postgres")
	if err != nil {
		return err
	}
	uid, uidErr := strconv.Atoi(account.Uid)
	gid, gidErr := strconv.Atoi(account.Gid)
	p.user = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	return cmp.Or(uidErr, gidErr, os.Chown(p.dir, uid, gid))
}

// command inherits no environment, which could direct a client to another server.
func (p *postgres) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(p.programs, program), args...)
	cmd.Dir = "/"
	cmd.Env = []string{"LC_ALL=C", "PGHOST=" + p.dir, "PGDATABASE=postgres"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.user}
	return cmd
}

func (p *postgres) output(ctx context.Context, program string, args ...string) (string, error) {
	var complaints bytes.Buffer
	cmd := p.command(ctx, program, args...)
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", program, err, strings.TrimSpace(complaints.String()))
	}
	return string(out), nil
}

// withServer calls use while a server runs on the directory data. Without flags, it has the settings of initdb.
func (p *postgres) withServer(data string, flags []string, use func() error) error {
	running, stop := context.WithCancel(context.Background())
	defer stop()
	flags = append([]string{"-D", data, "-k", p.dir, "--listen-addresses="}, flags...)
	server := p.command(running, "postgres", flags...)
	var log bytes.Buffer
	server.Stderr = &log
	server.Cancel = func() error { return server.Process.Signal(syscall.SIGINT) } // a fast shutdown
	server.WaitDelay = peerWait
	if err := startChild(server); err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() {
		_ = server.Wait() // it returns the cancellation; the exit status is checked below
		stop()
		close(ended)
	}()
	err := p.awaitServer(running)
	if err == nil {
		err = use()
	}
	stop()
	<-ended
	if !server.ProcessState.Success() {
		return fmt.Errorf("postgres: %v:\n%s", server.ProcessState, bytes.TrimSpace(log.Bytes()))
	}
	return err
}

// awaitServer waits until the server accepts connections, or has ended.
func (p *postgres) awaitServer(running context.Context) error {
	err := awaitEvery(20*time.Millisecond, func() error {
		if _, err := p.output(running, "pg_isready"); running.Err() == nil {
			return err
		}
		return nil
	})
	return cmp.Or(err, running.Err())
}
