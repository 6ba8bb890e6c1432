package setup

import (
	"context"
	"os"
	"path/filepath"

	"dfs/admin"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/client/config"
	"dfs/internal/client/enrol"
)

// Secure prepares the move of a running plain cluster to TLS. It makes a CA, and writes a directory out/ID for each
// member, which Install takes. It changes nothing in the cluster. It returns the members' ids.
func Secure(ctx context.Context, client *admin.Client, out string) ([]string, error) {
	status, err := client.StatusWithLeader(ctx)
	if err != nil {
		return nil, err
	}
	if entries, _ := os.ReadDir(out); len(entries) > 0 { // other errors return when it is written
		return nil, errors.New(errors.KindExist, "%s is not empty, and nothing was changed: name a new directory", out)
	}
	var ids, addrs []string
	dirs := map[string]string{}
	for _, n := range status.Nodes {
		if n.State == admin.StateMoved || n.Details == nil {
			return nil, errors.New(errors.KindUnavailable, "the cluster is not ready, and nothing was changed: %s; next: %s", status.Cause, status.Next)
		}
		ids, addrs = append(ids, n.ID), append(addrs, n.Address)
		dirs[n.ID] = (&config.Config{Dir: filepath.Join(out, n.ID)}).CredentialsDir()
	}
	if _, err := enrol.Found(dirs, nil); err != nil {
		return nil, err
	}
	for _, n := range status.Nodes {
		c := config.Config{Cluster: addrs, Server: []config.Setting{{Key: "id", Value: n.ID}, {Key: "advertise", Value: n.Address}}}
		text, err := c.Encode()
		if err == nil {
			err = durable.WriteFile(filepath.Join(out, n.ID), config.FileName, text)
		}
		if err != nil {
			return nil, err
		}
	}
	return ids, durable.SyncDir(out)
}

// Install makes a directory that Secure wrote the configuration of a stopped member. opt.Data is that member's data
// directory, and opt.ID and opt.Advertise must be empty.
func Install(ctx context.Context, from string, opt NodeOptions) (*Node, error) {
	prepared, err := config.Load(from)
	if err != nil {
		return nil, err
	}
	s, err := openStaging(opt.ConfigDir)
	if err != nil {
		return nil, err
	}
	defer s.close()
	current, err := s.current()
	switch {
	case err != nil:
		return nil, err
	case current == nil:
		err = s.install(ctx, prepared, opt)
		current = &s.Config
	case !sameCluster(current, prepared) || !nodeOf(current).matches(opt) || nodeOf(current).ID != nodeOf(prepared).ID:
		err = alreadyConfigured(current, "move it away, or give --config DIR")
	}
	if err != nil {
		return nil, err
	}
	node := nodeOf(current)
	return node, node.handOver(ctx, opt.NoStart)
}

func (s *staging) install(ctx context.Context, prepared *config.Config, opt NodeOptions) error {
	creds, err := pki.LoadCredentials(prepared.CredentialsDir())
	if err != nil {
		return err
	}
	opt.ID, opt.Advertise = creds.Identity().Node, prepared.ServerValue("advertise")
	if opt.ID == "" || opt.Advertise == "" {
		return errors.New(errors.KindInvalid, "%s is not a directory that dfs secure wrote for a node", prepared.Dir)
	}
	p, err := makePlan(ctx, opt, s.Dir, nil)
	if err != nil {
		return err
	}
	if !holdsNode(p.data, p.id) {
		return errors.New(errors.KindInvalid, "%s is for node %s, but %s is not that node's data directory, and nothing was changed: "+
			"give the --data that the node ran with", prepared.Dir, p.id, p.data)
	}
	if err := checkStopped(p.data, p.id); err != nil {
		return err
	}
	if err := p.prepare(s.Dir); err != nil {
		return err
	}
	if err := s.makeKeysDir(true); err != nil {
		return err
	}
	if err := copySecrets(prepared.CredentialsDir(), s.keysDir()); err != nil {
		return err
	}
	s.Cluster, s.Server = prepared.Cluster, p.settings()
	return s.commit()
}

// copySecrets copies a tree of key files durably.
func copySecrets(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		source, copied := filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name())
		var data []byte
		if entry.IsDir() {
			if err = os.Mkdir(copied, 0o700); err == nil {
				err = copySecrets(source, copied)
			}
		} else if data, err = pki.ReadSecret(source); err == nil {
			err = pki.WriteSecret(copied, data)
		}
		if err != nil {
			return err
		}
	}
	return durable.SyncDir(to)
}

// sameCluster reports whether both configurations have credentials of one cluster.
func sameCluster(a, b *config.Config) bool {
	first, err := pki.LoadCredentials(a.CredentialsDir())
	if err != nil {
		return false
	}
	second, err := pki.LoadCredentials(b.CredentialsDir())
	return err == nil && first.Identity().Cluster == second.Identity().Cluster
}
