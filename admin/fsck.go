package admin

import (
	"cmp"
	"context"

	"dfs/internal/errors"
	"dfs/internal/wire/filepb"
)

// FsckProgress reports how far a check is.
type FsckProgress struct {
	Step string // what is being checked
	Done uint64 // in the step's own units
}

// FsckProblem is one inconsistency of the file system.
type FsckProblem struct {
	Kind, Path, Text string
	Ino              uint64
}

// FsckReport is the result of a check.
type FsckReport struct {
	Address  string // of the node that was checked
	Index    uint64 // the log index at which it was held
	Problems []FsckProblem
	Omitted  uint64 // further problems that are not listed
	Text     string // the whole report, for people
}

// Err returns an error of KindCorrupt if the check found problems, else nil.
func (r *FsckReport) Err() error {
	if n := uint64(len(r.Problems)) + r.Omitted; n > 0 {
		return errors.New(errors.KindCorrupt, "the file system has %d problems", n)
	}
	return nil
}

// Fsck checks the file system on one replica, which is held at its log index meanwhile. An empty node picks a
// follower. Problems are in the report and are no error.
func (c *Client) Fsck(ctx context.Context, node string, progress func(FsckProgress)) (*FsckReport, error) {
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	addr, err := status.checkable(node)
	if err != nil {
		return nil, err
	}
	conn, err := c.cluster.Conn(addr)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := filepb.NewCheckerClient(conn).Fsck(ctx, &filepb.FsckRequest{})
	if err != nil {
		return nil, err
	}
	for {
		m, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		r := m.GetReport()
		if r == nil {
			report(progress, FsckProgress{Step: m.GetStep(), Done: m.GetDone()})
			continue
		}
		result := &FsckReport{Address: addr, Index: r.GetIndex(), Omitted: r.GetDropped(), Text: r.GetText()}
		for _, p := range r.GetProblems() {
			result.Problems = append(result.Problems, FsckProblem{Kind: p.GetKind(), Path: p.GetPath(), Text: p.GetText(), Ino: p.GetIno()})
		}
		return result, nil
	}
}

// checkable returns the address of the node to hold: the named one, else a follower that is ready, else a follower
// that replays its log, else the leader. A leader refuses to be held unless it is the only voter.
func (s *Status) checkable(node string) (string, error) {
	var leader, replaying string
	for _, n := range filter(s.Nodes, replies) {
		switch {
		case node != "" && n.ID == node, node == "" && n.Role == "follower" && n.Details.Ready:
			return n.reachedAt, nil
		case n.Role == "follower" && !n.Details.CatchUp.Active:
			replaying = n.reachedAt
		case n.Role == "leader":
			leader = n.reachedAt
		}
	}
	if node != "" {
		return "", noSuchNode(node)
	}
	if leader == "" {
		return "", s.Err()
	}
	return cmp.Or(replaying, leader), nil
}

func noSuchNode(id string) error {
	return errors.New(errors.KindNotExist, "no node %q answers; see dfs status", id)
}
