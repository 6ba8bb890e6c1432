package rescue

import (
	"slices"

	"dfs/fs/layout"
	"dfs/wal"
)

// User is who has made a change.
type User struct {
	UID uint32 `json:"uid"`
	GID uint32 `json:"gid"`
}

// Unknown stands for a caller without ids, as on a mount with mapped ids.
var Unknown = User{UID: ^uint32(0), GID: ^uint32(0)}

// orOwner takes the owner of in for an unknown user.
func (u User) orOwner(in *layout.Inode) User {
	if u.UID == Unknown.UID {
		return User{in.UID, in.GID}
	}
	return u
}

func (u User) isRoot() bool { return u.UID == 0 }

// private returns the attributes of the directories that hold the user's copies.
func (u User) private() Owner { return Owner{UID: u.UID, GID: u.GID, Mode: 0o700} }

// writer is a user, and the generation of that user's last change to a file.
type writer struct {
	User
	gen wal.Gen
}

// noteWriter is for a change of the contents, or a new name.
func (h *history) noteWriter(gen wal.Gen, c Change) {
	by := c.By.orOwner(c.New)
	if c.By.UID == Unknown.UID && len(h.writers) > 0 { // the last writer is a better guess than the owner
		by = h.writers[len(h.writers)-1].User
	}
	if c.isMove() && c.Linked.Dir != c.Unlinked.Dir { // the earlier writers may have no access to the new place
		h.writers = h.writers[:0]
	}
	h.writers = slices.DeleteFunc(h.writers, func(w writer) bool { return w.UID == by.UID })
	h.writers = append(h.writers, writer{by, gen})
}

// recipients returns the users who get a copy. Root needs none beside another user's.
func (h *history) recipients() (users []User) {
	for _, w := range h.writers {
		if !w.isRoot() || len(h.writers) == 1 {
			users = append(users, w.User)
		}
	}
	return users
}

// isForeign reports whether the file's mode and ACL decide what its writer may read.
func (f *file) isForeign() bool { return !f.writer.isRoot() && f.writer.UID != f.in.UID }

// mayShow reports whether the copy may take data from in, which somebody else has changed. Data that was written under
// another owner or other permissions may not be meant for the writer.
func (f *file) mayShow(in *layout.Inode) bool {
	hasSameAccess := in.GID == f.in.GID && in.Mode == f.in.Mode && slices.Equal(inlineACL(in), inlineACL(f.in))
	return in.UID == f.in.UID && (hasSameAccess || !f.isForeign())
}

// inlineACL returns nil also for an ACL that is too large for the inode.
func inlineACL(in *layout.Inode) layout.ACL {
	acl, _ := in.AccessACL(cachedBlocks{})
	return acl
}

// copyMode is the mode with which the copy is made. Without its ACL a mode may allow more, so such a copy is private
// until the ACL is set, which restores the other bits.
func (f *file) copyMode() uint32 {
	if _, hasACL := f.in.XattrSize(layout.XattrACLAccess); hasACL && f.isForeign() {
		return f.in.Mode & 0o1700
	}
	return f.in.Mode & 0o1777
}
