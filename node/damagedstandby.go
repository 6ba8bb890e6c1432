package node

import (
	"cmp"
	"log/slog"
	"os"
	"path/filepath"

	"dfs/blockstore"
	"dfs/blockstore/cutplan"
	"dfs/blockstore/device"
	"dfs/blockstore/newest"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/membership"
)

// Survey describes a standby as MendCopy would leave its copy.
type Survey struct {
	State  *blockstore.State
	Stored membership.Stored
	Cut    cutplan.Summary
}

// Version says how far the copy reaches.
func (s Survey) Version() newest.Version { return newest.Of(s.State, s.Stored.LastIndex) }

// SurveyStandby is Inspect for a standby or a store that may be damaged, or on a read-only disk. It only reads. Of
// node.json and device.meta, it needs one.
func SurveyStandby(dir string) (Survey, error) {
	log := slog.New(slog.DiscardHandler) // each failure also reaches its caller
	dev, err := device.Options{Logger: log}.Peek(filepath.Join(dir, "blocks"))
	if err != nil {
		return Survey{}, err
	}
	defer func() { _ = dev.Close() }() // it was only read
	node, incarnation, err := raftstore.Identity(dir)
	if err != nil && dev.NodeID == "" {
		return Survey{}, err
	} else if err != nil {
		node, incarnation = blockstore.NodeID(dev.NodeID), dev.ClusterID
	}
	replica := raftstore.Options{Dir: dir, Device: dev.Device, Logger: log}
	plan, err := replica.Stopped().PlanStandbyCut(string(node), incarnation)
	if err != nil {
		return Survey{}, err
	}
	defer plan.Close()
	cut := plan.Summary()
	stored := membership.Stored{Node: node, Incarnation: incarnation, Address: cut.Address, OtherVoters: cut.Others,
		Cluster: cut.Cluster, LogKind: string(raftstore.LogSeg), LastIndex: cut.Kept.Index, Written: cut.Kept.Time}
	return Survey{State: plan.State(), Stored: stored, Cut: cut}, nil
}

// MendCopy makes the copy of a standby open. It writes a lost device.meta anew, and a cut replaces node.json and all
// of raft. standby is what Inspect or SurveyStandby has found in the original.
func MendCopy(dir string, standby membership.Stored) error {
	log, blocks := slog.New(slog.DiscardHandler), filepath.Join(dir, "blocks") // each failure also reaches its caller
	peeked, err := device.Options{Logger: log}.Peek(blocks)
	if err != nil {
		return err
	}
	if err := cmp.Or(peeked.RestoreHeader(string(standby.Node), standby.Incarnation), peeked.Close()); err != nil {
		return err
	}
	if _, copied, err := Inspect(dir); err == nil {
		return checkKept(copied.LastIndex, standby)
	}
	dev, err := device.Open(blocks, device.Options{NodeID: string(standby.Node), ClusterID: standby.Incarnation, Logger: log})
	if err != nil {
		return err
	}
	return cmp.Or(cutCopy(raftstore.Options{Dir: dir, Device: dev, Logger: log}, standby), dev.Close())
}

func cutCopy(replica raftstore.Options, standby membership.Stored) error {
	plan, err := replica.Stopped().PlanStandbyCut(string(standby.Node), standby.Incarnation)
	if err != nil {
		return err
	}
	defer plan.Close()
	cut := plan.Summary()
	if err := checkKept(cut.Kept.Index, standby); err != nil {
		return err
	}
	if _, err := plan.Commit(); err != nil {
		return err
	}
	return os.RemoveAll(cut.Aside) // the standby still has the old log
}

// checkKept refuses a copy that ends before the original. A bad sector in the last entries looks like a torn write there.
func checkKept(lastIndex uint64, standby membership.Stored) error {
	if lastIndex < standby.LastIndex {
		return errors.New(errors.KindCorrupt, "the standby's log entry %d has become unreadable", lastIndex+1)
	}
	return nil
}
