package filerpc

import (
	"context"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/filepb"
)

// Holdable is a replica that can be held still, and serves snapshots. raftstore.Node implements it.
type Holdable interface {
	blockstore.SnapshotReplica
	WaitApplied(ctx context.Context, index uint64) error
	// HoldApply stops the replica at an index until release; the hold may end by itself (see Held).
	HoldApply(ctx context.Context) (index uint64, release func(), err error)
	Held() bool
	View(f func(s *blockstore.State, applied uint64))
}

// Checker implements filepb.CheckerServer on one replica.
type Checker struct {
	filepb.UnimplementedCheckerServer
	replica Holdable
	device  blockstore.Device
	peers   *cluster.Cluster // may be nil
}

var _ filepb.CheckerServer = (*Checker)(nil)

// NewChecker makes the check service of a node.
func NewChecker(replica Holdable, device blockstore.Device) *Checker {
	return &Checker{replica: replica, device: device}
}

// Register adds the service to a gRPC server.
func (c *Checker) Register(g *grpc.Server) { filepb.RegisterCheckerServer(g, c) }

// progressInterval is the least time between two progress messages.
const progressInterval = 100 * time.Millisecond

// Fsck implements filepb.CheckerServer.
func (c *Checker) Fsck(request *filepb.FsckRequest, stream grpc.ServerStreamingServer[filepb.FsckResponse]) error {
	var lastStep string
	var lastSent time.Time
	o := fsck.Options{Progress: func(step string, done uint64) {
		if step != lastStep || time.Since(lastSent) >= progressInterval {
			lastStep, lastSent = step, time.Now()
			_ = stream.Send(&filepb.FsckResponse{Step: step, Done: done}) // a lost client ends the check by its context
		}
	}}
	var report *fsck.Report
	var err error
	index := request.GetView()
	if index != 0 {
		report, err = c.checkSnapshot(stream.Context(), blockstore.View(index), o)
	} else {
		index, report, err = c.checkHeld(stream.Context(), o)
	}
	if err != nil {
		return err
	}
	if err := sendLosses(stream.Send, report.Losses); err != nil {
		return err
	}
	last := reportToWire(index, report)
	last.AllLosses = true
	return stream.Send(&filepb.FsckResponse{Report: last})
}

// checkHeld checks the live view while the replica applies nothing.
func (c *Checker) checkHeld(ctx context.Context, o fsck.Options) (uint64, *fsck.Report, error) {
	index, release, err := c.replica.HoldApply(ctx)
	if err != nil {
		return 0, nil, err
	}
	defer release()
	c.replica.View(func(s *blockstore.State, _ uint64) {
		o.UsedBlocks, o.Pool = new(s.Used()), poolOptions(s, index, index)
		o.Quotas = new(s.Quotas().Clone())
	})
	report, err := fsck.Check(ctx, fsck.FromDevice(c.device), o)
	if err != nil {
		return 0, nil, err
	}
	if !c.replica.Held() {
		return 0, nil, errors.New(errors.KindTimeout, "the check took longer than this replica may be held still, so its result is worth nothing; try when the cluster is less busy")
	}
	report.Repairs = nil // another replica may have a good copy of what is damaged here
	return index, report, nil
}

func reportToWire(index uint64, r *fsck.Report) *filepb.FsckReport {
	var text strings.Builder
	_, _ = r.WriteTo(&text) // a Builder takes everything
	out := &filepb.FsckReport{Index: index, Dropped: r.Dropped, Files: r.Files, Dirs: r.Dirs, Symlinks: r.Symlinks, Others: r.Others,
		Orphans: r.Orphans, Bytes: r.Bytes, UsedBlocks: r.UsedBlocks, Text: readable(text.String()), PoolRecovered: r.PoolRecovered}
	for _, p := range r.Problems {
		out.Problems = append(out.Problems, &filepb.FsckProblem{Kind: string(p.Kind), Ino: p.Ino, Path: readable(p.Path), Text: readable(p.Text)})
	}
	for _, x := range r.Repairs {
		out.Repairs = append(out.Repairs, &filepb.FsckRepair{
			Action: uint32(x.Action), Ino: x.Ino, Dir: x.Dir, Name: []byte(x.Name), Links: x.Links, Unreadable: x.Unreadable,
			Slot: slotToWire(x.Slot), Type: x.Type, Unlinked: x.Unlinked, LeadsTo: x.LeadsTo, Writer: x.Writer, Page: x.Page})
	}
	for _, part := range r.Skipped {
		out.Skipped = append(out.Skipped, readable(part))
	}
	return out
}

// readable shows the bytes of s that are no UTF-8, which a file's name may hold but no string on the wire, as \xNN.
func readable(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError && n == 1 {
			fmt.Fprintf(&b, `\x%02x`, s[0])
		} else {
			b.WriteString(s[:n])
		}
		s = s[n:]
	}
	return b.String()
}
