package main

import (
	"fmt"
	"strings"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/token"
	"dfs/internal/base/escape"
	"dfs/internal/client/config"
)

const (
	revocationWarning = `
Warning: with TLS, a revocation that this node has missed is lost too, so that machine gets its access back.
The same holds for a token that was removed or used.
`
	revocationAdvice = `Right after the start, check dfs cert ls, and run dfs cert revoke NAME for each machine that
must stay out. Then run dfs cert rotate-ca, which also removes all tokens.
`
)

// survivingKeysText warns of lost revocations, and lists who has access after a recovery of node.
func survivingKeysText(configDir, node string) string {
	r, err := rosterOf(configDir, node)
	if err != nil {
		return fmt.Sprintf("%sThe keys cannot be listed: %s.\n%s",
			revocationWarning, escape.Text(err.Error()), revocationAdvice)
	}
	for _, e := range r.Clone().Entries {
		if e.Member && e.Name != node { // the recovered node revokes former members
			r.Remove(e.Name)
		}
	}
	var list strings.Builder
	for _, e := range r.Entries {
		fmt.Fprintf(&list, "  key    %-24s %-8s enrolled %s\n", e.Name, e.Role, e.Enrolled.Local().Format(time.DateOnly))
	}
	for _, t := range r.Tokens {
		if t.Usable(time.Now()) {
			fmt.Fprintf(&list, "  token  %-24.*s %-8s created by %s\n", token.IDDigits, t.Hash, t.Role, t.Creator)
		}
	}
	return revocationWarning + "These are valid after the recovery:\n" + list.String() + revocationAdvice
}

// rosterOf loads the newest list of enrolled keys that node has seen.
func rosterOf(configDir, node string) (*roster.Roster, error) {
	configured, err := config.Find(configDir)
	if err != nil {
		return nil, err
	}
	if configured != nil {
		creds, err := pki.LoadCredentials(configured.CredentialsDir())
		if err != nil {
			return nil, err
		}
		if creds.Identity().Node == node {
			return roster.Load(creds.Dir())
		}
	}
	return nil, fmt.Errorf("no configuration of node %s is in use; unless the cluster is plain, give --config DIR", node)
}
