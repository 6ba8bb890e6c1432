package node

import (
	"context"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/node/poolleader"
	"dfs/wal"
)

// runSnapshots is work for leading.Run. It first gives a new cluster with TLS the settings that dfs setup would give it.
// A cluster is new while its store is empty, so an upgrade implies no setting.
func (g *group) runSnapshots(ctx context.Context) {
	var isNew bool
	g.replica.View(func(s *blockstore.State, _ uint64) { isNew = s.Space().UsedBlocks == 0 })
	if isNew && g.issuer != nil {
		if err := g.implySettings(ctx); err != nil && ctx.Err() == nil {
			g.log.Warn("cannot give the new cluster its snapshot schedule and its pool; see dfs status", "error", err)
		}
	}
	_ = g.snapshots.AwaitFirstFile(ctx, g.hasFiles) // the next term repeats it
	g.snapshots.RunSchedule(ctx)
}

func (g *group) implySettings(ctx context.Context) error {
	if !g.pool.hasListedDisks {
		return g.snapshots.ImplySchedule(ctx)
	}
	parity, err := poolleader.ImplyParityOp()
	if err != nil {
		return err
	}
	return g.snapshots.ImplySchedule(ctx, parity)
}

// hasFiles reports whether the root directory has entries. It is false during a restore, and after a failed read.
func (g *group) hasFiles(ctx context.Context) bool {
	at := layout.InodeAddr(layout.RootIno)
	spans := []wal.Span{{VDisk: layout.SuperVDisk, Count: 1}, {VDisk: at.VDisk, Block: at.Block, Count: 1}}
	blocks, _, err := g.replica.ReadLocal(ctx, spans, 0)
	if err != nil {
		return false
	}
	if _, err := layout.DecodeSuper(blocks[0].Data); err != nil {
		return false
	}
	root, err := layout.DecodeInode(layout.RootIno, blocks[1].Data)
	return err == nil && root.Dir.Entries > 0
}
