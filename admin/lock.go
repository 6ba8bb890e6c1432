package admin

import (
	"context"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/lockstate"
	"dfs/internal/wire/sessionpb"
)

type (
	// Locks has the locks that sessions wait for, the file locks, and the most contended files.
	Locks = lockstate.Locks
	// Lock is one lock with its holders and waiters.
	Lock = lockstate.Lock
	// LockParty is a holder or a waiter.
	LockParty = lockstate.Party
	// ContendedFile is a file or directory whose lock has often been revoked in the last minute.
	ContendedFile = lockstate.Contended
)

// Locks reads the leader's lock table. With withPaths it adds the paths that the leader knows, if the client's role
// may see paths.
func (c *Client) Locks(ctx context.Context, withPaths bool) (*Locks, error) {
	var locks *Locks
	err := c.sessionService(requestTimeout).call(ctx, func(ctx context.Context, leader sessionpb.SessionsClient) error {
		reply, err := leader.Locks(ctx, &sessionpb.LocksRequest{})
		if err != nil {
			return err
		}
		locks, err = decode[Locks](reply.GetJson(), "the leader's list of locks")
		if err != nil || !withPaths {
			return err
		}
		return addPaths(ctx, leader, locks)
	})
	if err != nil {
		return nil, err
	}
	return locks, nil
}

func addPaths(ctx context.Context, leader sessionpb.SessionsClient, locks *Locks) error {
	var inodes []uint64
	for _, l := range locks.Locks {
		inodes = append(inodes, l.Inode)
	}
	for _, f := range locks.Contended {
		inodes = append(inodes, f.Inode)
	}
	if len(inodes) == 0 {
		return nil
	}
	reply, err := leader.Paths(ctx, &sessionpb.PathsRequest{Inodes: inodes})
	if errors.Is(err, errors.KindAccess) {
		return nil
	}
	for i, l := range locks.Locks {
		locks.Locks[i].Path = string(reply.GetPaths()[l.Inode])
	}
	for i, f := range locks.Contended {
		locks.Contended[i].Path = string(reply.GetPaths()[f.Inode])
	}
	return err
}
