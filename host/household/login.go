package household

import (
	"context"
	stderrors "errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"dfs/admin"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/client/config"
	"dfs/internal/net/cluster"
)

// leaderWait bounds each search for the cluster's leader.
const leaderWait = 30 * time.Second

// The parts of a configuration directory.
const (
	credentialsDir  = "credentials"
	credentialsFile = credentialsDir + "/" + pki.CredentialsFile
)

// login is a configuration directory with credentials.
type login struct{ *config.Target }

func loadLogin(dir string) (*login, error) {
	c, err := config.Load(dir)
	if err != nil {
		return nil, err
	}
	target, err := c.Target(nil)
	if err != nil {
		return nil, err
	}
	return &login{target}, nil
}

func (l *login) identity() pki.Identity { return l.Credentials.Identity() }

// check returns nil if the cluster's leader accepts the login, and KindForeign if the nodes refuse it.
func (l *login) check(ctx context.Context, wait time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	nodes, err := cluster.Dial(l.Addrs, cluster.Options{Dialer: l.Dial})
	if err != nil {
		return err
	}
	defer nodes.Close()
	_, _, err = nodes.Leader(ctx)
	return err
}

// revoke ends the login's enrolment, if it has one. It goes by the key, since another machine may have the name now.
func (l *login) revoke(ctx context.Context, as *config.Target) error {
	if as == nil || as.Credentials.Identity().Cluster != l.identity().Cluster {
		return errors.New(errors.KindPermission, "this machine has no admin login for the share's cluster")
	}
	client, err := dialAdmin(ctx, as)
	if err != nil {
		return err
	}
	defer client.Close()
	enrolled, err := client.Certificates(ctx)
	if err != nil {
		return err
	}
	key := pki.FingerprintOf(l.Credentials.Material().Certificate).String()
	if i := slices.IndexFunc(enrolled, func(c admin.Certificate) bool { return c.Key == key }); i >= 0 {
		return client.Revoke(ctx, enrolled[i].Name)
	}
	return nil
}

func dialAdmin(ctx context.Context, as *config.Target) (*admin.Client, error) {
	return admin.Dial(ctx, as.Addrs, admin.Options{Dial: as.Dial, LeaderWait: leaderWait})
}

// moveTo makes the login the service's.
func (l *login) moveTo(dir *stateDir) error {
	if err := dir.removeLogin(); err != nil {
		return err
	}
	if err := dir.makeDir(credentialsDir); err != nil {
		return err
	}
	for _, name := range []string{credentialsFile, config.FileName} {
		content, err := os.ReadFile(filepath.Join(l.Config.Dir, name))
		if err != nil {
			return err
		}
		if err := dir.put(name, content); err != nil {
			return err
		}
	}
	return os.RemoveAll(l.Config.Dir)
}

func (d *stateDir) removeLogin() error {
	return stderrors.Join(d.RemoveAll(config.FileName), d.RemoveAll(credentialsDir))
}
