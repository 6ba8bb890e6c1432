package extract

import (
	"context"
	"os"

	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/flow"
)

// Single copies one inode at a time, for a caller that walks the tree itself. It is safe for concurrent use.
type Single struct {
	Tree fsimage.Image
	// Unkept hears which kinds of attribute the destination does not take. It may get a text repeatedly.
	Unkept func(text string)
}

func (s Single) extraction(contents fsimage.Extents) *extraction {
	return &extraction{image: contents, tree: s.Tree, report: flow.Reporter{Notice: s.Unkept}, unkept: map[string]bool{}}
}

// Create makes a new name in dir with the attributes of in, which is no directory. contents has a regular file's blocks.
func (s Single) Create(ctx context.Context, dir *os.Root, name string, in *layout.Inode,
	contents fsimage.Extents,
) error {
	if in.IsRegular() {
		return s.extraction(contents).createFile(ctx, place{dir, name, name}, in)
	}
	return s.extraction(nil).createSpecial(ctx, place{dir, name, name}, in)
}

// FinishDir gives the attributes of in to the open directory self, which has that name in parent.
func (s Single) FinishDir(ctx context.Context, parent *os.Root, name string, self *os.File, in *layout.Inode) error {
	return s.extraction(nil).setAttributes(ctx, place{parent, name, name}, self, in)
}
