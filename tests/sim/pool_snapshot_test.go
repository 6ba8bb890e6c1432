package sim

import (
	"context"

	"dfs/fs/layout"
	"dfs/internal/net/cluster"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/wal"
)

// slots lists the pooled blocks of all files. It skips a damaged pointer, which fsck reports.
func (m *image) slots() (infos []slot.Info) {
	for _, c := range m.chunks {
		for a := range blocksOf(c.ChunkID, c.Present) {
			if a.VDisk >= layout.TableVDiskBit || !filemap.IsPage(a.Block) {
				continue
			}
			page := m.block(a.VDisk, a.Block)
			for i := range uint64(filemap.PerPage) {
				owner := slot.Owner{Ino: a.VDisk, Piece: (a.Block-filemap.Base)*filemap.PerPage + i}
				if p, _ := filemap.Get(page, owner); p.Mask != 0 {
					infos = append(infos, slot.Info{Ref: p.Ref, Owner: owner, Mask: p.Mask})
				}
			}
		}
	}
	return infos
}

// readSnapshot adds the pooled blocks to a snapshot's image, and checks the streams in it.
func (p *poolRun) readSnapshot(ctx context.Context, cl *cluster.Cluster, s *snapshot, img *image) error {
	img.pooled = map[wal.Addr][]byte{}
	var reads []slot.Data
	for _, info := range img.slots() {
		read := slot.Data{Info: info}
		for _, n := range info.Mask.All() {
			block := make([]byte, slot.BlockSize)
			img.pooled[wal.Addr{VDisk: info.Ino, Block: info.Piece*slot.PieceBlocks + uint64(n)}] = block
			read.Blocks = append(read.Blocks, block)
		}
		reads = append(reads, read)
	}
	client := poolrpc.Dial(cl, poolrpc.Options{Log: p.w.logger(operatorHost)})
	defer client.Close()
	if err := client.Get(ctx, reads, pool.GetOptions{}); err != nil {
		p.checkNotLost(err)
		return err
	}
	for _, f := range p.streams.list() {
		if data, err := img.readFile(ctx, f.ino, 0, streamBytesMax); err == nil && !f.removed.Load() {
			f.check(p.w, "snapshot "+s.Name, 0, data)
		}
	}
	for _, r := range p.w.space.regs {
		if img.pooled[wal.Addr{VDisk: uint64(r.ino), Block: r.off / wal.BlockSize}] != nil {
			p.count(registerPooled, 1)
		}
	}
	return nil
}
