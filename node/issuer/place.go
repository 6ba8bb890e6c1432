package issuer

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/client/enrol/exchange"
	"dfs/wal"
)

// lostAfter is how long a member gets to reply before a new node may replace it. It is less than callWait.
const lostAfter = 3 * time.Second

// makePlace refuses a new node whose id or address a member has, unless the request is to replace that member and the
// member does not reply. The member then loses its keys, if the new node needs their names.
//
// The membership does not change here. The new node takes the member's place once it runs, as after a change of disks.
func (i *Issuer) makePlace(ctx context.Context, r *roster.Roster, request *exchange.Request) error {
	if err := i.checkRoom(request.FreeBytes); err != nil {
		return err
	}
	if !request.Replace {
		return checkVacant(i.replica.Members(), request)
	}
	asking, cancel := context.WithTimeout(ctx, lostAfter)
	defer cancel()
	members := i.replica.MembersAsked(asking)
	if ctx.Err() != nil { // the members had less than lostAfter
		return errors.New(errors.KindUnavailable, "asking the members: %w", ctx.Err())
	}
	if err := checkLost(members, request); err != nil {
		return err
	}
	if e := r.Named(request.Name); e != nil && e.Role == pki.RoleNode {
		r.Remove(request.Name)
	}
	return nil
}

// checkRoom refuses a disk that cannot hold the stored data.
func (i *Issuer) checkRoom(free *int64) error {
	var stored int64
	i.replica.View(func(s *blockstore.State, _ uint64) { stored = int64(s.Space().UsedBlocks) * wal.BlockSize })
	if free != nil && *free < stored {
		return errors.New(errors.KindNoSpace, "the data directory has room for %d MiB, but %d MiB are stored, and "+
			"nothing was changed: mount the data disk, or give a larger one with --data", *free>>20, stored>>20)
	}
	return nil
}

func checkVacant(members []raftstore.Member, request *exchange.Request) error {
	const replace = "if this machine takes its place, repeat the command as dfs join --replace"
	if m := memberAt(members, request.Address); m != nil {
		return errors.New(errors.KindExist, "member %s has the address %s, and nothing was changed: %s; "+
			"if the member has moved, first run dfs node move on it", m.ID, m.Address, replace)
	}
	if memberNamed(members, request.Name) != nil {
		return errors.New(errors.KindExist, "the node id %s is taken by a member, and nothing was changed: "+
			"choose another id, or %s", request.Name, replace)
	}
	return nil
}

// checkLost fails unless the request's id and address point to one member, which is silent while most voters reply.
func checkLost(members []raftstore.Member, request *exchange.Request) error {
	m, at := memberNamed(members, request.Name), memberAt(members, request.Address)
	m = cmp.Or(m, at)
	switch {
	case m == nil:
		var ids []string
		for _, m := range members {
			ids = append(ids, string(m.ID))
		}
		return errors.New(errors.KindInvalid, "no member has the id %s or the address %s, and nothing was changed: "+
			"name the lost one of %s with --id, or leave out --replace to add a node",
			request.Name, request.Address, strings.Join(ids, ", "))
	case at != nil && at != m:
		return errors.New(errors.KindInvalid, "this machine has the id of member %s and the address of member %s, "+
			"and nothing was changed: give --id %[2]s, or another address", m.ID, at.ID)
	case m.Self || !m.LastContact.IsZero():
		return errors.New(errors.KindBusy, "member %s still runs at %s, and nothing was changed: "+
			"name the lost member with --id, or leave out --replace to add a node", m.ID, m.Address)
	}
	return checkMajority(members)
}

// checkMajority fails unless most voters have replied. A member that copies data does not reply, but the leader's
// majority may depend on that member, and so on its keys.
func checkMajority(members []raftstore.Member) error {
	replied, silent := 0, []string{}
	for _, m := range members {
		switch {
		case !m.Voter:
		case m.Self || !m.LastContact.IsZero():
			replied++
		default:
			silent = append(silent, string(m.ID))
		}
	}
	if replied <= len(silent) {
		return errors.New(errors.KindBusy, "too many voters are down or still copy data (%s), and nothing was changed: "+
			"repeat this command when most voters are up to date (see: dfs status)", strings.Join(silent, ", "))
	}
	return nil
}

func memberAt(members []raftstore.Member, addr string) *raftstore.Member {
	if i := slices.IndexFunc(members, func(m raftstore.Member) bool { return parse.SameAddress(m.Address, addr) }); i >= 0 {
		return &members[i]
	}
	return nil
}
