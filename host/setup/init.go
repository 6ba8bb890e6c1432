package setup

import (
	"context"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/client/config"
	"dfs/internal/client/enrol"
)

// The tokens that Init returns are for the two nodes that make a cluster of three.
const (
	FirstTokenCount = 2
	FirstTokenTTL   = time.Hour
)

// Init makes a new cluster with this machine as its only node. It returns a token for each further node. If Init completes
// an earlier call whose service did not start, there is no token.
func Init(ctx context.Context, opt NodeOptions) (node *Node, tokens []string, err error) {
	s, err := openStaging(opt.ConfigDir)
	if err != nil {
		return nil, nil, err
	}
	defer s.close()
	current, err := s.current()
	if err != nil {
		return nil, nil, err
	}
	if current != nil {
		node = nodeOf(current)
		if !current.IsNode() || !node.Service || opt.NoStart || hasRun(node.Data) || !isFounder(node.Data) || !node.matches(opt) {
			return nil, nil, alreadyConfigured(current, "for a second cluster, give --config DIR")
		}
		if opt.ShowRecoveryKey != nil && !IsEncrypted(current) {
			return nil, nil, alreadyConfigured(current, "to encrypt its cluster, see: dfs encryption enable --help")
		}
		if opt.Recipient != "" && IsEncrypted(current) && EncryptionOf(current).Recovery != opt.Recipient {
			return nil, nil, alreadyConfigured(current, "its cluster has another recovery key; if you lack that one, "+
				"start the node and run: dfs encryption set --new-recovery-key")
		}
		return node, nil, node.handOver(ctx, false)
	}
	if tokens, err = s.found(ctx, opt); err != nil {
		return nil, nil, err
	}
	node = nodeOf(&s.Config)
	return node, tokens, node.handOver(ctx, opt.NoStart)
}

// found writes the configuration and the data directory of a cluster's first node.
func (s *staging) found(ctx context.Context, opt NodeOptions) (tokens []string, err error) {
	p, err := makePlan(ctx, opt, s.Dir, nil)
	if err != nil {
		return nil, err
	}
	if err := checkUnused(p.data, s.resumed); err != nil {
		return nil, err
	}
	if err := p.prepare(s.Dir); err != nil {
		return nil, err
	}
	unsupported, cause := p.checkEncryption(opt.AllowUnencrypted)
	if opt.ShowRecoveryKey != nil && cause != nil {
		return nil, cause
	}
	if err := s.makeKeysDir(true); err != nil {
		return nil, err
	}
	s.Cluster, s.Server = []string{p.advertise}, p.settings()
	first := &enrol.FirstTokens{Addrs: s.Cluster, TTL: FirstTokenTTL, Count: FirstTokenCount}
	if tokens, err = enrol.Found(map[string]string{p.id: s.keysDir()}, first); err != nil {
		return nil, err
	}
	if opt.ShowRecoveryKey != nil {
		if err := s.foundEncrypted(unsupported, opt); err != nil {
			return nil, err
		}
	}
	if err := claimData(p.data, p.id, true); err != nil {
		return nil, err
	}
	return tokens, s.commit()
}

// alreadyConfigured is the refusal to overwrite a configuration. advice says how to get what the user may have wanted.
func alreadyConfigured(c *config.Config, advice string) error {
	if !c.IsNode() {
		return errors.New(errors.KindExist, "%s already holds a login to a cluster, and nothing was changed; %s", c.Dir, advice)
	}
	node := nodeOf(c)
	return errors.New(errors.KindExist, "%s already holds the configuration of node %s, and nothing was changed; %s\n"+
		"  to start that node:  %s\n  to add another:      dfs token create --role node", c.Dir, node.ID, advice, node.StartCommand())
}
