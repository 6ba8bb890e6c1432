package blockrpc

import (
	"context"
	"io"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/blockpb"
	"dfs/wal"
)

// acksMax bounds the acknowledgements of one message.
const acksMax = 256

// writeSlot is a record that is proposed.
type writeSlot struct {
	seq  uint64
	done chan struct{} // closed when res and err are set
	res  blockstore.Result
	err  error
}

type writeStream = grpc.BidiStreamingServer[blockpb.WriteRequest, blockpb.WriteResponse]

// Write takes the records of one writer. A goroutine of its own receives and
// proposes them one after another, which keeps their order in the log; this one answers.
func (b *blockServer) Write(stream writeStream) error {
	first, err := receive(stream)
	if err != nil {
		if err == io.EOF {
			return nil
		}
		return err
	}
	ses, err := b.admitWriter(first.Writer, first.Token)
	if err != nil {
		return err
	}
	p := &proposer{b: b, stream: stream, ses: ses, epoch: blockstore.Epoch(first.Epoch), slots: make(chan *writeSlot, writeSlots)}
	b.s.streams.Go(func() {
		p.err = p.run(stream.Context(), first)
		close(p.slots)
	})
	return b.s.withLeader(p.answer())
}

// admitWriter returns the session of a writer, if this node leads.
func (b *blockServer) admitWriter(writer uint64, token []byte) (blockstore.Session, error) {
	ses, err := sessionOf(writer, token)
	if err != nil {
		return ses, err
	}
	return ses, b.s.mustLead()
}

// acknowledgement returns the message for records that have been applied.
func (b *blockServer) acknowledgement(acks []*blockpb.Ack) *blockpb.WriteResponse {
	out := &blockpb.WriteResponse{Acks: acks, Instance: b.s.opts.ReadConns.Instance()}
	b.s.opts.Replica.View(func(st *blockstore.State, _ uint64) { out.Headroom = headroomMessage(st) })
	return out
}

// newWriteRequest returns an empty request, whose record will have room for the command around it.
func newWriteRequest() *blockpb.RoomyWriteRequest {
	return &blockpb.RoomyWriteRequest{RoomBytes: blockstore.CommandOverheadMax}
}

func writeCommand(ses blockstore.Session, epoch blockstore.Epoch, in *blockpb.RoomyWriteRequest) blockstore.Command {
	return blockstore.Command{Kind: blockstore.CmdWrite, Writer: ses.Writer, Token: ses.Token, Epoch: epoch, Seq: in.Seq,
		Record: in.Record, Room: in.Room}
}

// receive gives the next request.
func receive(stream writeStream) (*blockpb.RoomyWriteRequest, error) {
	in := newWriteRequest()
	return in, stream.RecvMsg(in)
}

// proposer is one Write stream.
type proposer struct {
	b      *blockServer
	stream writeStream
	ses    blockstore.Session
	epoch  blockstore.Epoch
	slots  chan *writeSlot // in the order proposed
	head   *writeSlot      // taken off slots by answer, not done yet
	err    error           // why no more come; set before slots is closed
}

// run receives and proposes until the stream ends or brings garbage.
func (p *proposer) run(ctx context.Context, in *blockpb.RoomyWriteRequest) error {
	history, forget := p.b.s.lane.follow(p.ses.Writer)
	defer forget()
	for {
		slot := &writeSlot{seq: in.Seq, done: make(chan struct{})}
		cmd := writeCommand(p.ses, p.epoch, in)
		if err := checkRecord(&cmd); err != nil {
			return err
		}
		select {
		case p.slots <- slot:
		case <-ctx.Done():
			return ctx.Err()
		}
		ticket, err := p.b.s.lane.enter(ctx, history, len(cmd.Record))
		if err != nil {
			return err
		}
		p.b.s.opts.Replica.ProposeAsync(ctx, cmd, func(res blockstore.Result, err error) {
			p.b.s.lane.leave(ticket, err == nil)
			if err == nil {
				err = res.Err
			}
			slot.res, slot.err = res, err
			close(slot.done)
		})
		if in, err = receive(p.stream); err != nil {
			if err == io.EOF {
				return nil
			}
			return err
		}
	}
}

// checkRecord refuses what must not reach the log. KindCorrupt: it may be right when it is sent again.
func checkRecord(cmd *blockstore.Command) error {
	if cmd.Seq == 0 {
		return errors.New(errors.KindInvalid, "a record of writer %d without a number", cmd.Writer)
	}
	if len(cmd.Record) > wal.RecordBytesMax {
		return errors.New(errors.KindInvalid, "record %d of writer %d has %d bytes; at most %d are allowed", cmd.Seq, cmd.Writer, len(cmd.Record), wal.RecordBytesMax)
	}
	if err := cmd.CheckRecord(); err != nil {
		return errors.New(errors.KindCorrupt, "record %d of writer %d is not one (%v); it was damaged on its way or its writer is faulty", cmd.Seq, cmd.Writer, err)
	}
	return nil
}

// answer acknowledges in order, as many at a time as are ready.
func (p *proposer) answer() error {
	ctx := p.stream.Context()
	for {
		var acks []*blockpb.Ack
		slot, err := p.next(ctx, true)
		for slot != nil && err == nil {
			acks = append(acks, &blockpb.Ack{Seq: slot.seq, Index: slot.res.Index})
			if len(acks) == acksMax {
				break
			}
			slot, err = p.next(ctx, false)
		}
		if len(acks) > 0 {
			if serr := p.stream.Send(p.b.acknowledgement(acks)); serr != nil {
				return serr
			}
		}
		if err == io.EOF {
			return p.err
		}
		if err != nil {
			return err
		}
	}
}

// next gives the next slot that is done, its error if it failed, nil if there
// is none and none is to be waited for, io.EOF after the last.
func (p *proposer) next(ctx context.Context, wait bool) (*writeSlot, error) {
	if p.head == nil {
		slot, ok := (*writeSlot)(nil), true
		if wait {
			select {
			case slot, ok = <-p.slots:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		} else {
			select {
			case slot, ok = <-p.slots:
			default:
			}
		}
		if !ok {
			return nil, io.EOF
		}
		if slot == nil {
			return nil, nil
		}
		p.head = slot
	}
	if wait {
		select {
		case <-p.head.done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	} else {
		select {
		case <-p.head.done:
		default:
			return nil, nil
		}
	}
	slot := p.head
	p.head = nil
	return slot, slot.err
}
