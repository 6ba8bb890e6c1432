package enrol

import (
	"maps"
	"slices"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/base/errors"
)

// FirstTokens describes the node tokens that Found makes. Each admits one node, so a used one is no secret.
type FirstTokens struct {
	Addrs []string // of the founders
	TTL   time.Duration
	Count int
}

// Found makes a CA, and fills a credentials directory for each node in dirs, which maps node ids to directories. It
// replaces credentials that are there. It returns the tokens for further nodes, or none if first is nil.
//
// Found needs no running node. The first leader that runs with these credentials writes the keys and the token into
// the catalog, in place of those of any earlier CA. That also moves a plain cluster to TLS.
func Found(dirs map[string]string, first *FirstTokens) (lines []string, _ error) {
	ca, err := pki.NewCA()
	if err != nil {
		return nil, err
	}
	r := &roster.Roster{
		Cluster: ca.Cluster(), Sequence: 1, Trust: roster.Trust{CAs: [][]byte{ca.Certificate().Raw}}}
	contents := make(map[string]*content)
	for _, node := range slices.Sorted(maps.Keys(dirs)) {
		if contents[node], err = addFounder(r, ca, node); err != nil {
			return nil, err
		}
	}
	for first != nil && len(lines) < first.Count {
		if len(first.Addrs) == 0 {
			return nil, errors.New(errors.KindInvalid, "the first token needs the address of a node")
		}
		t, err := r.AddToken(roster.Grant{Role: pki.RoleNode}, 1, first.TTL, roster.Founding, time.Now())
		if err != nil {
			return nil, err
		}
		t.Addrs = first.Addrs
		lines = append(lines, t.Encode())
	}
	for node, c := range contents {
		if err := c.save(dirs[node]); err != nil {
			return nil, err
		}
	}
	return lines, nil
}

// addFounder enrols a node and its admin identity in r.
func addFounder(r *roster.Roster, ca *pki.CA, node string) (*content, error) {
	keys, err := newKeys(pki.RoleNode)
	if err != nil {
		return nil, err
	}
	var fingerprints []pki.Fingerprint
	for _, key := range keys {
		fingerprint, err := pki.KeyFingerprint(key.Public())
		if err != nil {
			return nil, err
		}
		fingerprints = append(fingerprints, fingerprint)
	}
	now := time.Now()
	if err := r.Add(roster.Token{Role: pki.RoleNode}, node, fingerprints, now); err != nil {
		return nil, err
	}
	c := &content{keys: keys, trust: r.Trust, ca: ca, roster: r}
	for i, key := range keys {
		e := r.WithKey(fingerprints[i])
		cert, err := ca.Issue(e.Identity(r.Cluster, e.Name), key.Public(), pki.IssueOptions{Now: now})
		if err != nil {
			return nil, err
		}
		e.Issued(cert, ca.Fingerprint())
		c.certs = append(c.certs, cert)
	}
	return c, nil
}
