package fs

import (
	"context"
	"syscall"

	"dfs/fs/internal/prefetch"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// Rights is what a caller may do with an inode. The zero value stands for an inode that does not exist.
type Rights struct {
	Ino    Ino
	Parent Ino    // of a directory
	Type   uint32 // the S_IFMT bits
	UID    uint32 // the owner
	May    uint32 // layout.MayRead, MayWrite and MayExec
}

// LoadGroups fills Groups for a kernel's caller, once. That costs a read of /proc.
func (c *Caller) LoadGroups() {
	if c.Groups == nil && c.Task != nil {
		c.Groups = append(c.Task.Groups(), c.GID)
	}
}

// Rights checks the permissions of one inode, whatever c.Check says. Unlike GetAttr, it does not count as a reply to a
// kernel. It calls c.LoadGroups if the result may depend on the groups.
func (s *Server) Rights(ctx context.Context, c *Caller, ino Ino) (r Rights, err error) {
	err = s.query(ctx, func(ss *session) error {
		return ss.nodes.withInode(ctx, shared(uint64(ino)), func(n *node, in *layout.Inode) error {
			if in.Nlink == 0 {
				return staleInode(n.ino)
			}
			treatsGroupAsOthers := in.Mode>>3&7 == in.Mode&7 && !in.HasXattrs()
			if c.UID != in.UID && !treatsGroupAsOthers {
				c.LoadGroups()
			}
			r = Rights{Ino: ino, Parent: Ino(in.Parent), Type: in.Mode & syscall.S_IFMT, UID: in.UID}
			for _, mask := range [...]uint32{layout.MayRead, layout.MayWrite, layout.MayExec} {
				if err := ss.access(ctx, c, n, in, mask); err == nil {
					r.May |= mask
				} else if !errors.Is(err, errors.KindAccess) {
					return err
				}
			}
			return ss.answer(ctx, false)
		})
	})
	if err != nil {
		return Rights{}, err
	}
	return r, nil
}

// Find returns the inode of a name, without any check of permissions. It prefetches as Lookup does.
func (s *Server) Find(ctx context.Context, dir Ino, name string) (ino Ino, err error) {
	err = s.query(ctx, func(ss *session) error {
		found, err := ss.peek(ctx, nil, uint64(dir), name)
		if err != nil {
			return err
		}
		ino = Ino(found.Ino)
		ss.prefetch.Access(uint64(dir), found, prefetch.Attrs).Wait(ctx)
		return ss.answer(ctx, false)
	})
	return ino, err
}
