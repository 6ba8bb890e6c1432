package poolrpc

import (
	"context"
	"net"
	"runtime"

	"dfs/internal/base/errors"
	"dfs/internal/base/pagemem"
	"dfs/internal/net/transport"
	"dfs/pool/slot"
)

// servedRunsMax bounds the Runs of a node. Further requests handle one slot at a time.
const servedRunsMax = 16

// Run is a few slots of one part that a disk can read or write in one request.
//
// One request owns a Run. It does not give the memory back after an error of RunDisks or of transport.Lend, because the
// kernel may still be using that memory.
type Run struct {
	Slots  []*Slot          // at most slot.PerRun
	Memory *pagemem.Mapping // begins with the buffers of Slots, in order
}

// RunDisks is the part of Disks that works on Runs.
type RunDisks interface {
	// WriteRun is Write for each slot.
	WriteRun(ctx context.Context, disk slot.DiskID, run *Run) error
	// ReadRun is Read for consecutive full slots. If it reports false, the caller must use Read for each.
	ReadRun(ctx context.Context, disk slot.DiskID, run *Run) (bool, error)
}

// newRun returns an empty Run, or nil if the node has too many.
func (s *Server) newRun() *Run {
	memory := s.runs.Get()
	if memory == nil {
		return nil
	}
	return &Run{Memory: memory}
}

// add appends a slot whose buffer has unspecified content.
func (r *Run) add(shard slot.Shard) *Slot {
	size := shard.SlotBlocks() * slot.BlockSize
	s := slotAt(r.Memory.Bytes[len(r.Slots)*size:][:size:size])
	s.Shard = shard
	r.Slots = append(r.Slots, s)
	return s
}

// wantsRun reports whether a get is part of a program's long read.
func (q request) wantsRun() bool {
	for i, w := range q.wants {
		if w.mask != q.shard.Rows(slot.Full) || w.slot != q.wants[0].slot+i {
			return false
		}
	}
	return len(q.wants) == slot.PerRun && !q.background
}

// getRun serves a get with one request to the disk. If it reports false without an error, it has sent nothing.
func (c *served) getRun(ctx context.Context, q request) (served bool, err error) {
	if !q.wantsRun() {
		return false, nil
	}
	run := c.server.newRun()
	if run == nil {
		return false, nil
	}
	for _, w := range q.wants {
		run.add(q.shard).Ref = q.part().Ref(w.slot)
	}
	err = c.server.onDisk(ctx, diskWork{disk: q.disk}, q.patience, func(ctx context.Context) (err error) {
		served, err = c.server.disks.ReadRun(ctx, q.disk, run)
		return err
	})
	if errors.Is(err, errors.KindTimeout) {
		return false, err
	}
	if err != nil {
		return false, nil // the caller expects a reply for each slot
	}
	if served && transport.CanLend(c.socket) {
		return true, c.lendRun(q, run)
	}
	defer c.server.runs.Put(run.Memory)
	if !served {
		return false, nil
	}
	for _, s := range run.Slots {
		if err := c.reply(q.replyWithAll(s)...); err != nil {
			return false, err
		}
	}
	return true, nil
}

// lendRun replies without a copy. Each reply lies in the run's memory, with its frame.
func (c *served) lendRun(q request, run *Run) error {
	defer runtime.KeepAlive(run.Memory)
	var replies net.Buffers
	for _, s := range run.Slots {
		replies = append(replies, q.replyWithAll(s)...)
	}
	err := c.replyBy(transport.Lend, len(run.Slots), replies)
	if err == nil {
		c.server.runs.Put(run.Memory)
	}
	return err
}

func (q request) replyWithAll(s *Slot) net.Buffers {
	return q.replyWith(s, Supply{Rows: s.Rows(), HasHead: true})
}
