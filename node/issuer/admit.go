package issuer

import (
	"context"
	"crypto/sha256"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/client/enrol/exchange"
	"dfs/internal/wire/enrolpb"
)

const (
	// skewMax is how far a newcomer's clock may differ from the leader's. A wrong time zone passes.
	skewMax = 24 * time.Hour
	// repeatFor is how long after an enrolment the same token and keys get new certificates.
	repeatFor = 24 * time.Hour
)

// forwardAdmit has the leader decide about a newcomer's request.
func (i *Issuer) forwardAdmit(ctx context.Context, request *exchange.Request, from string) (*exchange.Reply, error) {
	encoded, err := exchange.Encode(request)
	if err != nil {
		return nil, err
	}
	var reply *exchange.Reply
	err = i.atLeader(ctx, func(ctx context.Context, leader enrolpb.EnrolmentClient) error {
		out, err := leader.Admit(ctx, &enrolpb.AdmitRequest{Request: encoded, From: from})
		if err == nil {
			reply, err = exchange.Decode[exchange.Reply](out.GetReply())
		}
		return err
	})
	return reply, err
}

// admit enrols the request's keys, unless an earlier attempt has, and issues their certificates.
func (i *Issuer) admit(ctx context.Context, request *exchange.Request, from string) (*exchange.Reply, error) {
	now, ca := time.Now(), i.keys.authority()
	var keys []pki.Fingerprint
	for _, k := range request.Keys {
		keys = append(keys, sha256.Sum256(k.Public))
	}
	repeated := false
	r, err := i.change(ctx, func(r *roster.Roster) (err error) {
		if repeated, err = isRepeat(r, request, keys, now); err != nil {
			return err
		}
		if !repeated {
			if err := i.useToken(ctx, r, request, keys, now); err != nil {
				return err
			}
		}
		for _, key := range keys {
			e := r.WithKey(key)
			e.Expires, e.Issuer = now.Add(pki.Lifetime).UTC().Truncate(time.Second), ca.Fingerprint().String()
		}
		return i.checkCurrent(ca, r)
	})
	if err != nil {
		return nil, err
	}
	e := r.WithKey(keys[0])
	i.log.Info("enrolled", "name", e.Name, "role", e.Role, "token", request.Secret.ID(), "from", from, "repeated", repeated,
		"replaces", request.Replace)
	return i.replyTo(request, r, ca, now)
}

// isRepeat reports whether the same token has lately enrolled the same keys.
func isRepeat(r *roster.Roster, request *exchange.Request, keys []pki.Fingerprint, now time.Time) (bool, error) {
	if len(keys) == 0 {
		return false, nil
	}
	first := r.WithKey(keys[0])
	if first == nil || first.Token != request.Secret.Hash() || now.Sub(first.Enrolled) > repeatFor {
		return false, nil
	}
	if first.Role != pki.RoleNode {
		return len(keys) == 1, nil
	}
	if len(keys) != 2 {
		return false, nil
	}
	if second := r.WithKey(keys[1]); second == nil || second.Node != first.Name || second.Role != pki.RoleAdmin {
		return false, nil
	}
	if first.Name != request.Name {
		return false, errors.New(errors.KindExist, "this machine has enrolled with this token as node %s: use that id", first.Name)
	}
	return true, nil
}

// useToken spends one use of the request's token on its keys.
func (i *Issuer) useToken(ctx context.Context, r *roster.Roster, request *exchange.Request, keys []pki.Fingerprint,
	now time.Time,
) error {
	const renew = "create a new one (dfs token create)"
	format := func(t time.Time) string { return t.UTC().Format(time.DateTime + " UTC") }
	t := r.Token(request.Secret.Hash())
	switch {
	case t == nil:
		return errors.New(errors.KindNotExist,
			"the cluster does not know the token: it was removed, its creator was, or the CA was rotated since; %s",
			renew)
	case now.Sub(request.Now).Abs() > skewMax:
		return errors.New(errors.KindInvalid, "a clock is wrong: this machine's says %s, and node %s's says %s; "+
			"correct it (see timedatectl) and try again", format(request.Now), i.store.node, format(now))
	case t.Used >= t.Uses:
		return errors.New(errors.KindPermission, "the token is used up (%d of %d uses): %s", t.Used, t.Uses, renew)
	case !now.Before(t.Expires):
		return token.Expired(t.Expires)
	}
	if t.Role.IsServer() && r.Encryption != nil && !request.Encrypts {
		return errors.New(errors.KindNotSupported, "the cluster is encrypted, and this machine cannot encrypt its "+
			"directories; the token was not used")
	}
	t.Used++
	used := *t // makePlace may remove the token with its creator
	var err error
	switch used.Role {
	case pki.RoleNode:
		err = i.makePlace(ctx, r, request)
	case pki.RoleStorage:
		err = i.makeStoragePlace(ctx, r, request)
	}
	if err != nil {
		return err
	}
	return r.Add(used, request.Name, keys, now)
}

// checkCurrent fails while this node lacks the key of r's current CA, just after a rotation.
func (i *Issuer) checkCurrent(ca *pki.CA, r *roster.Roster) error {
	if ca.Fingerprint() != r.Trust.Current() {
		return errors.New(errors.KindUnavailable, "node %s does not have the new CA yet; try again", i.store.node)
	}
	return nil
}

func (i *Issuer) replyTo(request *exchange.Request, r *roster.Roster, ca *pki.CA, now time.Time) (*exchange.Reply, error) {
	reply := &exchange.Reply{Trust: r.Trust, Addrs: i.addresses()}
	for _, k := range request.Keys {
		key, err := pki.ParsePublicKey(k.Public)
		if err != nil {
			return nil, err
		}
		fingerprint := pki.Fingerprint(sha256.Sum256(k.Public))
		e := r.WithKey(fingerprint)
		id := e.Identity(r.Cluster, e.Name)
		voucher, err := roster.Vouch(i.keys.node.Material(), id, fingerprint, r.Sequence)
		if err != nil {
			return nil, err
		}
		cert, err := ca.Issue(id, key, pki.IssueOptions{Now: now, Voucher: voucher})
		if err != nil {
			return nil, err
		}
		reply.Certificates = append(reply.Certificates, cert.Raw)
		switch e.Role {
		case pki.RoleStorage:
			reply.Roster = r.WithoutTokens()
		case pki.RoleNode:
			if reply.CA, err = ca.Marshal(); err != nil {
				return nil, err
			}
			reply.Roster = r
		}
	}
	return reply, nil
}
