package blockrpc

import (
	"context"
	"time"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"dfs/blockstore"
	"dfs/internal/net/linger"
	"dfs/internal/wire/blockpb"
	"dfs/internal/wire/codec"
)

// shortcutPatience is how long a commit on a read connection may take. Then its record is sent again on the stream.
const shortcutPatience = 50 * time.Millisecond

// Shortcut is a blockio.Shortcut: it commits a lone record over a read connection. Retries, the search for the leader
// and final errors are left to the stream.
func (c *Client) Shortcut(record []byte) (index uint64, ok bool) {
	st, seq := c.w.nextLone()
	if st == nil {
		return 0, false
	}
	conns := c.cluster.ReadConns(st.addr)
	request, err := proto.Marshal(c.firstRequest(st, seq, record))
	if conns == nil || err != nil {
		return 0, false
	}
	begun := time.Now()
	reply, err := conns.Commit(request, shortcutPatience)
	c.w.allowShortcut(st, isQuick(begun))
	var in blockpb.WriteResponse
	if err != nil || proto.Unmarshal(reply, &in) != nil || len(in.Acks) != 1 || in.Acks[0].Seq != seq {
		return 0, false
	}
	c.headroom.acknowledged(in.Headroom)
	c.w.skipLone(in.Acks[0].Index)
	return in.Acks[0].Index, true
}

// nextLone returns the current stream and the next record's number, or nil if that record must take the stream.
func (q *writeQueue) nextLone() (st *clientStream, seq uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	st = q.stream
	isIdle := len(q.records) == 0 && q.final == nil
	if st == nil || !isIdle || !st.triesShortcut || st.epoch != q.epoch {
		return nil, 0
	}
	return st, q.base
}

// skipLone uses up the number of a record that the shortcut has committed at index.
func (q *writeQueue) skipLone(index uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.base++
	q.lastIndex = max(q.lastIndex, index)
}

func (q *writeQueue) allowShortcut(st *clientStream, isAllowed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	st.triesShortcut = isAllowed
}

// isQuick reports whether a commit that ends now was short enough for a thread to wait for the next one.
func isQuick(begun time.Time) bool { return time.Since(begun) < linger.ForCommit }

// serveShortcut is a readconn.CommitFunc.
func (b *blockServer) serveShortcut(ctx context.Context, request []byte) ([]byte, error) {
	in := newWriteRequest()
	if err := (codec.Codec{}).Unmarshal(mem.BufferSlice{mem.SliceBuffer(request)}, in); err != nil {
		return nil, err
	}
	index, err := b.commitLone(ctx, in)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(b.acknowledgement([]*blockpb.Ack{{Seq: in.Seq, Index: index}}))
}

// commitLone does for one record what Write does for a stream.
func (b *blockServer) commitLone(ctx context.Context, in *blockpb.RoomyWriteRequest) (uint64, error) {
	ses, err := b.admitWriter(in.Writer, in.Token)
	if err != nil {
		return 0, err
	}
	cmd := writeCommand(ses, blockstore.Epoch(in.Epoch), in)
	if err := checkRecord(&cmd); err != nil {
		return 0, err
	}
	ticket, err := b.s.lane.enter(ctx, b.s.lane.historyOf(ses.Writer), len(cmd.Record))
	if err != nil {
		return 0, err
	}
	res, err := b.s.opts.Replica.Propose(ctx, cmd)
	b.s.lane.leave(ticket, err == nil)
	if err != nil {
		return 0, err
	}
	return res.Index, res.Err
}
