package setup

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"slices"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/internal/client/enrol"
	"dfs/internal/client/enrol/exchange"
	"dfs/internal/space/diskspace"
)

const forceAdvice = "--force replaces it, and --config DIR names another directory"

// Join makes this machine a node of the token's cluster. The node adds itself when it runs; see Node.AwaitVote.
//
// If the machine is a node of that cluster already, Join uses no token and only starts the node. With force, Join
// replaces any configuration, and keeps the old one beside the new.
func Join(ctx context.Context, t token.Token, opt NodeOptions, force bool) (*Node, error) {
	if !t.Role.IsServer() {
		return nil, errors.New(errors.KindInvalid, "this token is for the role %s, not for a node: use it with dfs login, "+
			"or make one with dfs token create --role node", t.Role)
	}
	s, err := openStaging(opt.ConfigDir)
	if err != nil {
		return nil, err
	}
	defer s.close()
	if !force {
		current, err := s.current()
		if err != nil {
			return nil, err
		}
		if current != nil && !trusts(current, t.CA) {
			return nil, errors.New(errors.KindForeign, "the token is of another cluster: %w",
				alreadyConfigured(current, forceAdvice))
		}
		if current != nil && current.IsNode() && current.IsStorage() != (t.Role == pki.RoleStorage) {
			return nil, errors.New(errors.KindExist, "the token is for another role, %s: %w", t.Role,
				alreadyConfigured(current, forceAdvice))
		}
		if current != nil {
			return resumeJoin(ctx, opt, current)
		}
	}
	if err := s.enrolNode(ctx, t, opt); err != nil {
		return nil, err
	}
	node := nodeOf(&s.Config)
	node.Replaces = opt.Replace
	node.reportCapacityDrop(ctx, opt.CapacityDrop)
	return node, node.handOver(ctx, opt.NoStart)
}

// enrolNode writes the configuration and the data directory of a further node.
func (s *staging) enrolNode(ctx context.Context, t token.Token, opt NodeOptions) error {
	p, err := makePlan(ctx, opt, s.Dir, t.Addrs)
	if err != nil {
		return err
	}
	if p.storage = t.Role == pki.RoleStorage; p.storage && holdsStorageNode(p.data, p.id) {
		err, opt.ID = checkStopped(p.data, p.id), p.id // the node gets new keys, and keeps its list of disks
	} else {
		err = checkUnused(p.data, s.resumed)
	}
	if err != nil {
		return err
	}
	// The token's addresses may be outdated, or a lost member's. The cluster decides about those.
	listed := slices.ContainsFunc(t.Addrs, func(addr string) bool { return parse.SameAddress(addr, p.advertise) })
	loopback := parse.IsLoopback(parse.Host(p.advertise))
	if listed && (len(t.Addrs) == 1 && loopback || errors.Is(p.checkFree(), errors.KindBusy)) {
		advice := "run dfs join on another machine"
		if loopback {
			advice = "other machines can join only after that node has moved off loopback (see: dfs node move --help)"
		}
		return errors.New(errors.KindExist, "a node of the cluster has the address %s: %s; "+
			"for a second node on one machine, give another port with --listen", p.advertise, advice)
	}
	if err := p.prepare(s.Dir); err != nil {
		return err
	}
	unsupported, cause := p.checkEncryption(opt.AllowUnencrypted)
	place := exchange.Place{Address: p.advertise, Replace: opt.Replace, Encrypts: cause == nil}
	if free, err := diskspace.Free(p.data); err == nil { // the leader checks again when it adds the node
		place.FreeBytes = &free
	}
	identity, err := s.enrol(ctx, t, enrol.Options{Name: p.id, Place: place})
	if errors.Is(err, errors.KindExist) && opt.ID == "" && !opt.Replace {
		identity, err = s.enrol(ctx, t, enrol.Options{Name: distinctID(p.id, p.advertise), Place: place})
	}
	if cause != nil && errors.Is(err, errors.KindNotSupported) {
		return errors.New(errors.KindOf(cause), "the cluster is encrypted, and the token was not used: %w", cause)
	}
	if err == nil {
		err = admitIfEncrypted(s.keysDir(), unsupported)
	}
	if err != nil {
		return err
	}
	p.id = identity.Node
	if err := claimData(p.data, p.id, false); err != nil {
		return err
	}
	s.Server = p.settings()
	return s.commit()
}

// distinctID returns an id for a machine whose host name is taken, as happens with machines that come from one image.
// It depends only on the arguments, so that a repeated join asks for the same id.
func distinctID(host, addr string) string {
	const hostBytesMax = 58
	sum := sha256.Sum256([]byte(addr))
	return fmt.Sprintf("%s-%x", host[:min(len(host), hostBytesMax)], sum[:2])
}

// resumeJoin goes on with a join whose configuration is in place.
func resumeJoin(ctx context.Context, opt NodeOptions, current *config.Config) (*Node, error) {
	node := nodeOf(current)
	if current.IsNode() && opt.Replace {
		if err := node.checkSuccessor(opt); err != nil {
			return nil, err
		}
	} else if !current.IsNode() || isFounder(node.Data) || !node.matches(opt) {
		return nil, alreadyConfigured(current, forceAdvice)
	}
	node.Resumed, node.Replaces = true, opt.Replace
	if err := node.checkEncryption(opt.AllowUnencrypted); err != nil {
		return nil, err
	}
	if errors.Is(addresses{listen: current.ServerValue("listen")}.checkFree(), errors.KindBusy) && hasRun(node.Data) {
		node.Started = true
		return node, nil
	}
	if !hasRun(node.Data) {
		node.reportCapacityDrop(ctx, opt.CapacityDrop)
	}
	return node, node.handOver(ctx, opt.NoStart)
}

// trusts reports whether the configuration's cluster has the CA with that fingerprint. It gives unreadable credentials
// the benefit of the doubt, since their own error says more.
func trusts(c *config.Config, ca pki.Fingerprint) bool {
	creds, err := pki.LoadCredentials(c.CredentialsDir())
	return err != nil || slices.ContainsFunc(creds.Material().CAs, func(cert *x509.Certificate) bool { return pki.FingerprintOf(cert) == ca })
}

// Login gives this machine credentials for commands and mounts. name is the host part of the identity's name, or "".
// With force, it replaces an earlier login, and keeps that beside the new one. It never replaces a node's configuration.
func Login(ctx context.Context, t token.Token, configDir, name string, force bool) (pki.Identity, error) {
	if t.Role.IsServer() {
		return pki.Identity{}, errors.New(errors.KindInvalid, "this token is for a node: use it with dfs join, "+
			"or make another with dfs token create --role mount")
	}
	s, err := openStaging(configDir)
	if err != nil {
		return pki.Identity{}, err
	}
	defer s.close()
	switch current, err := s.current(); {
	case err != nil:
		return pki.Identity{}, err
	case current == nil:
	case current.IsStorage():
		return pki.Identity{}, alreadyConfigured(current, "for a login beside the storage node, give --config DIR")
	case current.IsNode():
		return pki.Identity{}, alreadyConfigured(current, "commands here act as admin without a login; for another identity, give --config DIR")
	case !force:
		return pki.Identity{}, alreadyConfigured(current, forceAdvice)
	}
	identity, err := s.enrol(ctx, t, enrol.Options{Name: name})
	if err != nil {
		return pki.Identity{}, err
	}
	return identity, s.commit()
}

// enrol trades t for credentials in keysDir, and notes the cluster's addresses.
func (s *staging) enrol(ctx context.Context, t token.Token, opt enrol.Options) (pki.Identity, error) {
	leftByNode := exists(enrol.AdminDir(s.keysDir()))
	if err := s.makeKeysDir(leftByNode && t.Role != pki.RoleNode); err != nil {
		return pki.Identity{}, err
	}
	result, err := enrol.Enrol(ctx, t, s.keysDir(), opt)
	if err != nil {
		return pki.Identity{}, err
	}
	if s.Cluster = result.Addrs; len(s.Cluster) == 0 {
		s.Cluster = t.Addrs
	}
	return result.Identity, nil
}
