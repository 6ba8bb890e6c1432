package node

import (
	"context"
	stderrors "errors"
	"fmt"
	"log/slog"

	"dfs/blockstore"
	"dfs/blockstore/cutplan"
	"dfs/blockstore/device"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/net/transport"
)

// Cut is the planned cut of a stopped node's log.
type Cut struct {
	cutplan.Plan
	device *device.Device
}

// PlanCut opens the data directory of a stopped node; see raftstore.Options.Stopped.
func PlanCut(data string, others []string, log *slog.Logger) (*Cut, error) {
	if err := checkNoStandby(data); err != nil {
		return nil, err
	}
	dev, err := openStoppedDevice(data, log)
	if err != nil {
		return nil, err
	}
	replica := raftstore.Options{Dir: data, Device: dev, Logger: log}
	plan, err := replica.Stopped().PlanCut(others)
	if err != nil {
		_ = dev.Close()
		return nil, err
	}
	return &Cut{Plan: plan, device: dev}, nil
}

// Close releases the directory.
func (c *Cut) Close() error {
	c.Plan.Close()
	return c.device.Close()
}

// ExplainDamagedLog adds the way out to the error with which a node ends, if its log is damaged and the cluster cannot
// replace the node. running is nil if Start has failed. For a lone member it calls adviseStandby, which returns the
// command that takes a newer standby, or "".
func ExplainDamagedLog(ctx context.Context, err error, opt Options, running *Node, adviseStandby func() string) error {
	isDamage := isLogDamage(err)
	if !isDamage && !errors.Is(err, errors.KindIO) { // that may be a bad sector of the log
		return err
	}
	if running != nil { // members that fail on the same entry must not count each other as running
		running.host.mux.SetCard(func() []byte { return nil })
	}
	replica := raftstore.Options{Dir: opt.Data, Dial: transport.Dialer(opt.Credentials)}
	quorum, probeErr := replica.Stopped().ProbeQuorum(ctx)
	if probeErr != nil || quorum.Others == 0 {
		if adopt := adviseStandby(); adopt != "" {
			return errors.New(errors.KindOf(err), "%w. But a standby has the newer files. To bring the node back from it, "+
				"run: %s", err, adopt)
		}
	}
	var condition string
	switch {
	case !isDamage:
		return err
	case probeErr != nil:
		condition = "Only if no majority of the members can start"
	case quorum.Answering >= quorum.Needed:
		return err
	case quorum.Others < quorum.Needed:
		condition = "But this cluster has no majority without this node, so it cannot replace it. To bring it back"
	default:
		condition = fmt.Sprintf("But a replacement needs %d other voters, and %d of %d answer. Keep this node's data, and "+
			"start the others. Only if they cannot start either", quorum.Needed, quorum.Answering, quorum.Others)
	}
	return errors.New(errors.KindOf(err), "%w. %s, run dfs node recover --cut-log (see %s)", err, condition, cutplan.Guide)
}

func isLogDamage(err error) bool {
	if _, ok := stderrors.AsType[cutplan.Damage](err); ok {
		return true
	}
	return stderrors.Is(err, blockstore.ErrUndecodable) && !errors.Is(err, errors.KindTooNew)
}
