package issuer

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/client/enrol"
)

// followMembers marks the nodes that are members, and deletes the keys of nodes that were. It returns the deleted
// names. Since the keys follow from the membership, no crash or recovery can leave a former member enrolled.
//
// members must have been read after r. A change of membership that is not yet committed precedes r's in the log.
func followMembers(r *roster.Roster, members []raftstore.Member) (removed []string) {
	if !slices.ContainsFunc(members, func(m raftstore.Member) bool { return m.Self }) {
		return nil // this node is stopping or leaving, and its list may be empty
	}
	var gone []string
	for i := range r.Entries {
		e := &r.Entries[i]
		if e.Role != pki.RoleNode {
			continue
		}
		switch m := memberNamed(members, e.Name); {
		case m == nil && e.Member:
			gone = append(gone, e.Name)
		case m != nil && m.Incarnation != e.Replaced:
			e.Member, e.Replaced = true, ""
		}
	}
	for _, node := range gone {
		removed = append(removed, r.Remove(node)...)
	}
	return removed
}

func memberNamed(members []raftstore.Member, id string) *raftstore.Member {
	if i := slices.IndexFunc(members, func(m raftstore.Member) bool { return string(m.ID) == id }); i >= 0 {
		return &members[i]
	}
	return nil
}

// RemoveMember calls remove, which takes a member out of the cluster, and revokes the member's keys. They stay if the
// call was made with enrol.WithKeepKey.
func (i *Issuer) RemoveMember(ctx context.Context, id blockstore.NodeID,
	remove func(context.Context, blockstore.NodeID) error,
) error {
	_, err := i.change(ctx, func(r *roster.Roster) error {
		if e, m := r.Named(string(id)), memberNamed(i.replica.Members(), string(id)); e != nil && m != nil {
			e.Member, e.Replaced = true, ""
			if enrol.KeepsKey(ctx) {
				e.Member, e.Replaced = false, m.Incarnation
			}
		}
		return nil
	})
	switch {
	case errors.Is(err, errors.KindNotSupported): // a lost member must be removable, or the catalog is never activated
		i.log.Warn("a removed node stays enrolled; revoke it later with dfs cert revoke", "name", id, "error", err)
	case err != nil:
		return err
	}
	if err := remove(ctx, id); err != nil {
		return err
	}
	if string(id) != callerNode(ctx, i.store.known.Load()) { // else the reply goes first, and the next tick revokes
		_, _ = i.change(ctx, nil) // after a failure, the leader's next tick revokes
	}
	return nil
}

// callerNode returns the node that holds the caller's key, or "".
func callerNode(ctx context.Context, r *roster.Roster) string {
	if e := r.Named(access.CallerName(ctx)); e != nil {
		return e.Node
	}
	return ""
}

// addresses returns the members' addresses for a newcomer, the voters' first.
func (i *Issuer) addresses() []string {
	var voters, others []string
	for _, m := range i.replica.Members() {
		if m.Voter {
			voters = append(voters, m.Address)
		} else {
			others = append(others, m.Address)
		}
	}
	all := append(voters, others...)
	return all[:min(len(all), token.AddrsMax)]
}
