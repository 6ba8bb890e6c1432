package roster

import (
	"slices"

	"dfs/internal/auth/pki"
)

// A token ends with the key of its creator. Whoever has stolen an admin's key could otherwise come back with a token
// that was made in advance.

// Founding is the Creator of the token that is made with a cluster. That token ends with a founder's admin key.
const Founding = "dfs init"

func (e *Entry) created(t Token) bool {
	return t.Creator == e.Name || t.Creator == Founding && e.Role == pki.RoleAdmin && e.Token == ""
}

// RemoveTokensOf deletes the tokens that e has created.
func (r *Roster) RemoveTokensOf(e *Entry) { r.Tokens = slices.DeleteFunc(r.Tokens, e.created) }

// PruneOrphanedTokens deletes the tokens whose creator is not enrolled. Earlier versions leave such tokens behind.
func (r *Roster) PruneOrphanedTokens() {
	r.Tokens = slices.DeleteFunc(r.Tokens, func(t Token) bool {
		return find(r.Entries, func(e *Entry) bool { return e.created(t) }) == nil
	})
}
