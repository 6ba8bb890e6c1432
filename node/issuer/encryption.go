package issuer

import (
	"context"

	"dfs/internal/auth/roster"
)

// Roster returns the newest roster that the node has seen. The caller must not modify it.
func (i *Issuer) Roster() *roster.Roster { return i.store.known.Load() }

// SaveRoster is Roster, after bringing the node's file up to date. The roster is valid even with an error.
func (i *Issuer) SaveRoster() (*roster.Roster, error) {
	for {
		known := i.Roster()
		if err := i.store.sync(); err != nil || known == i.Roster() {
			return i.Roster(), err
		}
	}
}

// ChangeRoster commits what edit does to a copy of the current roster. edit may run several times. It needs the leader.
func (i *Issuer) ChangeRoster(ctx context.Context, edit func(*roster.Roster) error) (*roster.Roster, error) {
	return i.change(ctx, edit)
}
