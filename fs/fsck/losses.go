package fsck

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"dfs/fs/fsimage"
	"dfs/fs/fsimage/zeroed"
	"dfs/wal"
)

// The kinds that only a Loss has. They are no inconsistencies of the file system.
const (
	ZeroedData Kind = "zeroed data"  // a repair or a restore has turned lost blocks into holes, which are still there
	LastShards Kind = "last shards"  // the file is readable, but uses the remains of lost pieces
	BadList    Kind = "unknown loss" // the file is the list of zeroed files, and is unreadable
)

// Loss names a file that lacks some of its data, or may lack some.
type Loss struct {
	Problem
	Blocks []wal.Span // with LostData and LastShards: all blocks that the file has in the damaged pieces
}

// IsLoss reports whether the problem may cost a file some of its data.
func (p Problem) IsLoss() bool {
	return p.Ino != 0 && slices.Contains([]Kind{LostData, UnreachableData, BadPointer, BadMap}, p.Kind)
}

// noteLoss keeps a problem that IsLoss. Of a file's many bad pointers it keeps the first.
func (c *checker) noteLoss(k Kind, ino uint64, format string, args ...any) {
	last := len(c.rep.Losses) - 1
	repeats := last >= 0 && c.rep.Losses[last].Ino == ino && c.rep.Losses[last].Kind == k
	if (Problem{Kind: k, Ino: ino}).IsLoss() && !repeats {
		c.addLoss(k, ino, fmt.Sprintf(format, args...))
	}
}

func (c *checker) addLoss(k Kind, ino uint64, text string) {
	c.rep.Losses = append(c.rep.Losses, Loss{Kind: k, Ino: ino, Text: text})
}

// zeroedFiles is the step that names the files which earlier repairs have zeroed.
func (c *checker) zeroedFiles() error {
	image := fsimage.OfSpans(func(ctx context.Context, span wal.Span) ([]byte, error) {
		data, _, err := c.r.Read(ctx, span)
		return data, err
	})
	image.Presence = c.r.Presence
	view := zeroed.In(c.ctx, image)
	file, err := view.Find()
	if fsimage.IsUnreadable(err) { // an earlier step has reported that
		return nil
	} else if err != nil {
		return err
	}
	list, err := view.Load(file)
	if fsimage.IsUnreadable(err) {
		c.addLoss(BadList, file.Ino, err.Error())
		return nil
	}
	for _, ino := range slices.Sorted(maps.Keys(list)) {
		c.addLoss(ZeroedData, ino, "it has zeros in place of lost data")
	}
	return err
}

// named returns all of the report that gets a path.
func (r *Report) named() (all []*Problem) {
	for i := range r.Problems {
		all = append(all, &r.Problems[i])
	}
	for i := range r.Losses {
		all = append(all, &r.Losses[i].Problem)
	}
	return all
}
