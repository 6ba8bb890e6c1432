// Package fsimage reads the inodes and directories of a file system that does not change, without locks or a file
// server. It trusts none of the blocks: damage gives KindCorrupt, and no walk can loop or meet an unsafe name.
package fsimage

import (
	"context"
	"slices"
	"strings"
	"syscall"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/wal"
)

const (
	readBlocksMax = 256
	// cachedBucketsMax is the size up to which a directory is read in large pieces and kept during a listing.
	cachedBucketsMax = 4096
)

// Image is a file system.
type Image struct {
	// Read returns the bytes of each span, with zeros for absent blocks. The spans have at most 256 blocks in all.
	Read func(ctx context.Context, spans []wal.Span) ([][]byte, error)
}

// Inodes returns the given inodes, with nil for a free one.
func (t Image) Inodes(ctx context.Context, inos []uint64) ([]*layout.Inode, error) {
	inodes := make([]*layout.Inode, 0, len(inos))
	for batch := range slices.Chunk(inos, readBlocksMax) {
		spans := make([]wal.Span, len(batch))
		for i, ino := range batch {
			a := layout.InodeAddr(ino)
			spans[i] = wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1}
		}
		blocks, err := t.Read(ctx, spans)
		if err != nil {
			return nil, err
		}
		for i, ino := range batch {
			in, err := layout.DecodeInode(ino, blocks[i])
			if errors.Is(err, errors.KindForeign) {
				return nil, errors.New(errors.KindCorrupt, "%w", err)
			} else if err != nil && !errors.Is(err, errors.KindNotExist) {
				return nil, err
			}
			inodes = append(inodes, in)
		}
	}
	return inodes, nil
}

// Root returns the root directory, or nil if the store has no file system.
func (t Image) Root(ctx context.Context) (*layout.Inode, error) {
	inodes, err := t.Inodes(ctx, []uint64{layout.RootIno})
	if err != nil {
		return nil, err
	}
	if root := inodes[0]; root != nil && !root.IsDir() {
		return nil, errors.New(errors.KindCorrupt, "the root is not a directory")
	}
	return inodes[0], nil
}

// Children returns the inodes of some entries of dir.
func (t Image) Children(ctx context.Context, dir *layout.Inode, entries []layout.Entry) ([]*layout.Inode, error) {
	inos := make([]uint64, len(entries))
	for i, e := range entries {
		if e.Name == "" || e.Name == "." || e.Name == ".." || strings.ContainsAny(e.Name, "/\x00") {
			return nil, errors.New(errors.KindCorrupt, "directory %d has the invalid name %q", dir.Ino, e.Name)
		}
		inos[i] = e.Ino
	}
	inodes, err := t.Inodes(ctx, inos)
	for i, in := range inodes {
		switch e := entries[i]; {
		case in == nil:
			return nil, errors.New(errors.KindCorrupt, "name %q leads to the free inode %d", e.Name, e.Ino)
		case in.Mode&syscall.S_IFMT != e.Type, in.IsDir() && (in.Parent != dir.Ino || in.Ino == layout.RootIno):
			return nil, errors.New(errors.KindCorrupt, "name %q leads to inode %d, which does not belong there", e.Name, e.Ino)
		}
	}
	return inodes, err
}

// Entries returns up to limit entries of dir, without "." and "..". The first call passes a cookie of 0, and each later
// one the Cookie of the last entry so far.
func (t Image) Entries(ctx context.Context, dir *layout.Inode, cookie uint64, limit int) (entries []layout.Entry, err error) {
	const cookieOfDotDot = 2
	blocks := &vdisk{ctx: ctx, tree: t, in: dir}
	if dir.Dir.Buckets <= cachedBucketsMax {
		blocks.cached = map[uint64][]byte{}
	}
	err = layout.OpenDir(dir, blocks).Iterate(max(cookie, cookieOfDotDot), func(e layout.Entry) bool {
		entries = append(entries, e)
		return len(entries) < limit
	})
	return entries, err
}

// Each calls f for the entries of dir, and keeps only some of them in memory. The first error ends it. In a damaged
// directory, f still gets the entries before the damage.
func (t Image) Each(ctx context.Context, dir *layout.Inode, f func(layout.Entry) error) error {
	const entriesAtOnce = 1 << 16
	for cookie := uint64(0); ; {
		entries, err := t.Entries(ctx, dir, cookie, entriesAtOnce)
		for _, e := range entries {
			cookie = e.Cookie
			if err := f(e); err != nil {
				return err
			}
		}
		if err != nil || len(entries) < entriesAtOnce {
			return err
		}
	}
}

// Lookup returns the inode that a name in dir leads to.
func (t Image) Lookup(ctx context.Context, dir *layout.Inode, name string) (*layout.Inode, error) {
	e, err := layout.OpenDir(dir, t.Blocks(ctx, dir)).Lookup(name)
	if err != nil {
		return nil, err
	}
	inodes, err := t.Children(ctx, dir, []layout.Entry{e})
	if err != nil {
		return nil, err
	}
	return inodes[0], nil
}

// Readlink returns the target of a symbolic link.
func (t Image) Readlink(ctx context.Context, in *layout.Inode) (string, error) {
	if in.Flags&layout.FlagInline != 0 {
		return string(in.Inline), nil
	}
	block, err := t.Blocks(ctx, in).Get(0)
	if err != nil {
		return "", err
	}
	return string(block[:in.Size]), nil
}

// Blocks returns the inode's own blocks, for reading only.
func (t Image) Blocks(ctx context.Context, in *layout.Inode) layout.Blocks {
	return &vdisk{ctx: ctx, tree: t, in: in}
}

type vdisk struct {
	ctx    context.Context
	tree   Image
	in     *layout.Inode
	cached map[uint64][]byte // runs of buckets by their first block; nil turns caching off
}

func (v *vdisk) Get(block uint64) ([]byte, error) {
	span := wal.Span{VDisk: v.in.Ino, Block: block, Count: 1}
	keep := v.cached != nil && block < v.in.Dir.Buckets
	var data []byte
	if keep {
		span.Block -= block % readBlocksMax
		span.Count = min(readBlocksMax, v.in.Dir.Buckets-span.Block)
		data = v.cached[span.Block]
	}
	if data == nil {
		results, err := v.tree.Read(v.ctx, []wal.Span{span})
		if err != nil {
			return nil, err
		}
		data = results[0]
	}
	if keep {
		v.cached[span.Block] = data
	}
	return data[(block-span.Block)*wal.BlockSize:][:wal.BlockSize], nil
}

// Put and Free are never called, because nothing here changes a directory or an attribute.
func (*vdisk) Put(uint64, []byte) {}
func (*vdisk) Free(uint64)        {}
