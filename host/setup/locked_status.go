package setup

import (
	"fmt"
	"slices"

	"dfs/admin"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
)

// AddLocalEncryption completes s from the files of this machine's member, since a locked member reports nothing.
// c may be nil.
func AddLocalEncryption(s *admin.Status, c *config.Config) {
	e := s.Encryption
	if e == nil || c == nil || !c.IsNode() || c.IsStorage() {
		return
	}
	r, err := roster.Load(c.CredentialsDir())
	if err != nil || r.Encryption == nil {
		return
	}
	own, _ := parse.Address(nodeOf(c).Address) // "" matches no node
	i := slices.IndexFunc(s.Nodes, func(n admin.Node) bool {
		return n.State == admin.StateLocked && parse.SameAddress(n.Address, own)
	})
	if i >= 0 {
		s.Nodes[i].ID = c.ServerValue("id")
		e.Directories[i].Node = c.ServerValue("id") // the stores are listed like the members
		describeWraps(&e.Directories[i], vault.At(c.DataDir()), r)
	}
	if e.Mode != "" {
		return
	}
	e.Mode, e.Recovery, e.Passphrase = admin.ModePeers, r.Encryption.Recovery, r.Encryption.Passphrase != ""
	if r.Encryption.Manual {
		e.Mode = admin.ModeManual
	}
	if s.Verdict == admin.Down && i >= 0 {
		adviseLocked(s, s.Nodes[i], c.FormerAddresses())
	}
}

// adviseLocked corrects the verdict for a cluster without a running member, with what only the machine of a locked
// member knows. former is empty unless that member has a new address. The verdict has then counted it twice.
func adviseLocked(s *admin.Status, own admin.Node, former []string) {
	isManual := s.Encryption.Mode == admin.ModeManual
	if isManual {
		s.Next = "run dfs unlock on this machine; the other members follow once they run"
	}
	mayAllHaveMoved := len(former) > 1 && !slices.ContainsFunc(s.Nodes, func(n admin.Node) bool {
		return n.State != admin.StateSilent && n.Address != own.Address
	})
	if !mayAllHaveMoved {
		return
	}
	s.Cause = fmt.Sprintf("no leader: 1 of %d nodes answer; node %s is locked, and has a new address", len(former), own.ID)
	s.Next = "with the other members running, run here: dfs node move " + own.Address + ",… with their present addresses added"
	if isManual {
		s.Next = "run dfs unlock on this machine; then, " + s.Next
	}
}

// describeWraps needs no key, and does not look inside the store.
func describeWraps(d *admin.Directory, store vault.Dir, r *roster.Roster) {
	d.Recovery = store.RecipientOf(vault.RecoveryWrap)
	d.Passphrase = r.Encryption.Passphrase != "" && store.RecipientOf(vault.PassphraseWrap) == r.Encryption.Passphrase
	for _, entry := range r.Entries {
		if entry.Role == pki.RoleNode && store.RecipientOf(entry.Key) != "" {
			d.Members = append(d.Members, entry.Name)
		}
	}
}
