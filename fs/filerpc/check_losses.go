package filerpc

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"dfs/fs/fsck"
	"dfs/internal/wire/filepb"
)

const (
	// lossBatchBytes is the size at which a message of losses is sent.
	lossBatchBytes = 64 << 10
	// lossRunsMax bounds the runs that are sent for one file. The last of them then reaches over all further ones.
	lossRunsMax = 4096
)

// sendLosses sends any number of losses, in messages of a bounded size.
func sendLosses(send func(*filepb.FsckResponse) error, losses []fsck.Loss) error {
	for len(losses) > 0 {
		batch := &filepb.FsckResponse{}
		for size := 0; size < lossBatchBytes && len(losses) > 0; losses = losses[1:] {
			loss := lossToWire(losses[0])
			batch.Losses = append(batch.Losses, loss)
			size += proto.Size(loss)
		}
		if err := send(batch); err != nil {
			return err
		}
	}
	return nil
}

func lossToWire(l fsck.Loss) *filepb.FsckLoss {
	out := &filepb.FsckLoss{Kind: string(l.Kind), Ino: l.Ino, Path: readable(l.Path), Text: readable(l.Text)}
	runs := l.Blocks
	if len(runs) > lossRunsMax {
		last := runs[len(runs)-1]
		runs = slices.Clone(runs[:lossRunsMax])
		runs[lossRunsMax-1].Count = last.Block + last.Count - runs[lossRunsMax-1].Block
	}
	for _, run := range runs {
		out.Runs = append(out.Runs, &filepb.FsckLoss_Run{Block: run.Block, Count: run.Count})
	}
	return out
}
