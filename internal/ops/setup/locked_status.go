package setup

import (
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
		describeWraps(&e.Directories[i], vault.At(c.ServerValue("data")), r)
	}
	if e.Mode != "" {
		return
	}
	e.Mode, e.Recovery, e.Passphrase = admin.ModePeers, r.Encryption.Recovery, r.Encryption.Passphrase != ""
	if r.Encryption.Manual {
		e.Mode = admin.ModeManual
	}
	if s.Verdict == admin.Down && i >= 0 && e.Mode == admin.ModeManual {
		s.Next = "run dfs unlock on this machine; the other members follow once they run"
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
