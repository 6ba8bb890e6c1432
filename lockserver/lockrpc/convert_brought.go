package lockrpc

import (
	"dfs/blockstore"
	"dfs/blockstore/packed"
	"dfs/internal/vocab/blockio"
	"dfs/internal/wire/lockpb"
	ls "dfs/lockserver"
)

func broughtToWire(b ls.Brought) *lockpb.Brought {
	w := &lockpb.Brought{Id: uint64(b.ID), Number: b.Number, Index: b.Index, Spans: each(b.Spans, spanToWire)}
	for _, r := range b.Blocks {
		w.Data = append(w.Data, r.Data)
		w.Present = append(w.Present, r.Present)
	}
	return w
}

// pack leaves the zeros out of w, unless the data is not that of its spans.
func pack(w *lockpb.Brought) {
	var data [][]byte
	for i, blocks := range w.Data {
		if i >= len(w.Spans) || uint64(len(blocks)) != w.Spans[i].Count*blockio.BlockSize {
			return
		}
		data = append(data, packed.Append(nil, blocks))
	}
	w.Data = data
	w.Packed = true
}

func broughtFromWire(w *lockpb.Brought) ls.Brought {
	b := ls.Brought{ID: ls.LockID(w.GetId()), Number: w.GetNumber(), Index: w.GetIndex(),
		Spans: each(w.GetSpans(), spanFromWire)}
	for i := range min(len(w.GetData()), len(w.GetPresent())) {
		data := w.Data[i]
		if w.Packed {
			data = unpack(data, b.Spans, i)
		}
		b.Blocks = append(b.Blocks, blockstore.ReadResult{Data: data, Present: w.Present[i]})
	}
	return b
}

// unpack returns the blocks of span i, or nil if data is malformed. The file server then reads them from the store.
func unpack(data []byte, spans []blockstore.ReadSpan, i int) []byte {
	if i >= min(len(spans), ls.FirstReadMax) || spans[i].Count > ls.FirstReadMax {
		return nil
	}
	blocks, err := packed.Split(data, int(spans[i].Count))
	if err != nil {
		return nil
	}
	out := make([]byte, len(blocks)*blockio.BlockSize)
	for n, block := range blocks {
		block.Unpack(out[n*blockio.BlockSize:])
	}
	return out
}
