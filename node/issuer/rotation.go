package issuer

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/base/errors"
	"dfs/internal/wire/enrolpb"
)

// rotate replaces the CA with the fingerprint from, unless that has happened:
//
//  1. The leader makes a new CA, and a majority of the voters store its key. No key ever enters the log.
//  2. One change of the roster makes the new CA current, adds the old CA's cross certificate, and deletes all tokens.
//  3. Each node that sees this change reissues its certificates. A node that missed step 1 fetches the key first.
//
// Through the cross certificate, whoever trusts only the old CA still accepts the nodes, and can renew.
func (i *Issuer) rotate(ctx context.Context, from string) error {
	i.rotating.Lock()
	defer i.rotating.Unlock()
	r, err := i.change(ctx, nil)
	if err != nil || r.Trust.Current().String() != from {
		return err
	}
	old := i.keys.authority()
	if err := i.checkCurrent(old, r); err != nil {
		return err
	}
	next, err := old.Successor()
	if err != nil {
		return err
	}
	if err := i.offer(ctx, next); err != nil {
		return err
	}
	_, err = i.change(ctx, func(r *roster.Roster) (err error) {
		if err := i.checkCurrent(old, r); err != nil {
			return err
		}
		r.Tokens = nil
		r.Trust, err = r.Trust.Rotated(old, next.Certificate())
		return err
	})
	if err == nil {
		i.log.Info("CA rotated", "from", from, "to", next.Fingerprint().String(), "by", access.CallerName(ctx))
	}
	return err
}

// offer sends ca to every member, and fails unless a majority of the voters has stored it.
func (i *Issuer) offer(ctx context.Context, ca *pki.CA) error {
	pem, err := ca.Marshal()
	if err != nil {
		return err
	}
	members := i.replica.Members()
	results := make([]error, len(members))
	var wg sync.WaitGroup
	for n, m := range members {
		wg.Go(func() {
			results[n] = i.at(ctx, m, func(ctx context.Context, node enrolpb.EnrolmentClient) error {
				_, err := node.OfferCA(ctx, &enrolpb.OfferCARequest{Ca: pem})
				return err
			})
		})
	}
	wg.Wait()
	voters, failures := 0, []string{}
	for n, m := range members {
		if !m.Voter {
			continue
		}
		if voters++; results[n] != nil {
			failures = append(failures, fmt.Sprintf("node %s: %v", m.ID, results[n]))
		}
	}
	if 2*len(failures) >= voters {
		return errors.New(errors.KindUnavailable, "the CA is unchanged, because too few nodes have stored the new key: %s",
			strings.Join(failures, "; "))
	}
	return nil
}

// obtainCA gets the key of r's current CA, unless this node has it.
func (i *Issuer) obtainCA(ctx context.Context, r *roster.Roster) error {
	want := r.Trust.Current()
	if i.keys.authority().Fingerprint() == want {
		return nil
	}
	// The roster must be on disk first: after a crash, the node's certificates must be under a CA that it lists.
	if err := i.store.sync(); err != nil {
		return err
	}
	err := i.keys.adoptOffer(want)
	for _, m := range i.replica.Members() {
		if err == nil || m.Self {
			continue
		}
		err = i.at(ctx, m, func(ctx context.Context, node enrolpb.EnrolmentClient) error {
			out, err := node.FetchCA(ctx, &enrolpb.FetchCARequest{})
			if err != nil {
				return err
			}
			return i.keys.adopt(out.GetCa(), want)
		})
	}
	if err != nil {
		return errors.New(errors.KindOf(err), "getting the key of the new CA: %w", err)
	}
	return nil
}
