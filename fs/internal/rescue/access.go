package rescue

import (
	"maps"
	"slices"
	"syscall"

	"dfs/fs/layout"
	"dfs/wal"
)

const setID = syscall.S_ISUID | syscall.S_ISGID

// Access is what decides who may use an inode.
type Access struct {
	UID        uint32     `json:"uid"`
	GID        uint32     `json:"gid"`
	Mode       uint32     `json:"mode"`
	ACL        layout.ACL `json:"acl,omitempty"`
	DefaultACL layout.ACL `json:"default_acl,omitempty"`
}

// AccessOf reads the Access of an inode.
func AccessOf(in *layout.Inode, b layout.Blocks) (a Access, err error) {
	a = Access{UID: in.UID, GID: in.GID, Mode: in.Mode}
	if !in.HasXattrs() {
		return a, nil
	}
	if a.ACL, err = in.AccessACL(b); err != nil {
		return a, err
	}
	a.DefaultACL, err = in.DefaultACL(b)
	return a, err
}

// Equals reports whether a and b are the same.
func (a Access) Equals(b Access) bool {
	return a.UID == b.UID && a.GID == b.GID && a.Mode == b.Mode &&
		slices.Equal(a.ACL, b.ACL) && slices.Equal(a.DefaultACL, b.DefaultACL)
}

// narrows reports whether somebody may have a right under old that a denies.
func (a Access) narrows(old Access) bool {
	groupMatters := old.ACL != nil || old.Mode>>3&7 != old.Mode&7
	switch {
	case old.Mode&^a.Mode&(setID|0o777) != 0, a.Mode&^old.Mode&syscall.S_ISVTX != 0:
		return true
	case a.UID != old.UID && old.UID != 0, a.GID != old.GID && groupMatters:
		return true
	case (a.DefaultACL == nil) != (old.DefaultACL == nil): // the ACL takes the place of a umask, which is not known
		return true
	}
	return narrowsACL(a.entries(), old.entries()) || narrowsACL(a.DefaultACL, old.DefaultACL)
}

// entries returns the access ACL, or else the one that the mode stands for.
func (a Access) entries() layout.ACL {
	if a.ACL != nil {
		return a.ACL
	}
	return layout.ACL{{Tag: layout.ACLUserObj}, {Tag: layout.ACLGroupObj}, {Tag: layout.ACLOther}}.Chmod(a.Mode)
}

// narrowsACL reports whether an entry has lost a right, or a new entry gives less than its users may have had.
func narrowsACL(acl, old layout.ACL) bool {
	var unnamedRights uint16
	for _, e := range old {
		if rights, _ := rightsOf(acl, e); e.Perm&^rights != 0 {
			return true
		}
		if e.Tag&(layout.ACLGroupObj|layout.ACLGroup|layout.ACLOther) != 0 {
			unnamedRights |= e.Perm
		}
	}
	return slices.ContainsFunc(acl, func(e layout.ACLEntry) bool {
		_, existed := rightsOf(old, e)
		return !existed && unnamedRights&^e.Perm != 0
	})
}

// rightsOf looks for the entry that is about the same users as like.
func rightsOf(acl layout.ACL, like layout.ACLEntry) (rights uint16, exists bool) {
	isNamed := like.Tag == layout.ACLUser || like.Tag == layout.ACLGroup
	for _, e := range acl {
		if e.Tag == like.Tag && (!isNamed || e.ID == like.ID) {
			return e.Perm, true
		}
	}
	return 0, false
}

// AccessChange is a chmod, a chown or a change of an ACL.
type AccessChange struct{ Old, New Access }

// accessStep is an AccessChange in the Journal.
type accessStep struct {
	*AccessChange
	gen         wal.Gen
	ino         uint64
	btime       layout.Time
	mtime       layout.Time
	lastRemoval wal.Gen // before it
}

// Restriction is the lost changes to an inode's Access, if they took a right from somebody.
type Restriction struct {
	Ino    uint64      `json:"ino"`
	Btime  layout.Time `json:"btime,omitzero"` // tells the file from one with its number in another history
	Wider  []Access    `json:"wider"`          // the states that the loss may have left, and that Wanted narrows
	Wanted Access      `json:"wanted"`
	Mtime  layout.Time `json:"mtime"` // at the last of these changes
	// FollowsRemoval says that an earlier removal, move or truncation is lost too, anywhere in the tree.
	FollowsRemoval bool `json:"follows_removal,omitempty"`
}

// lostRestrictions sums up the steps after durable.
func lostRestrictions(steps []accessStep, durable wal.Gen) (list []Restriction) {
	all := map[uint64]Restriction{}
	for _, s := range steps {
		if s.gen > durable {
			all[s.ino] = Restriction{Ino: s.ino, Wider: append(all[s.ino].Wider, s.Old), Wanted: s.New,
				Btime: s.btime, Mtime: s.mtime, FollowsRemoval: s.lastRemoval > durable}
		}
	}
	for _, ino := range slices.Sorted(maps.Keys(all)) {
		n := all[ino]
		n.Wider = slices.DeleteFunc(n.Wider, func(old Access) bool { return !n.Wanted.narrows(old) })
		if len(n.Wider) > 0 {
			list = append(list, n)
		}
	}
	return list
}

// Redo returns the Access to set on in, which has the Access now. Nothing is due if the change was applied after all,
// or if somebody has changed the access since.
//
// A change may also grant rights, as a chown does. Those were meant for the contents that its user saw. For example,
// `: >f; chown bob f` must not give bob the old text. So an inode with other contents only loses permission bits.
func (n Restriction) Redo(in *layout.Inode, now Access) (a Access, isDue bool) {
	isAnotherFile := n.Btime != layout.Time{} && n.Btime != in.Btime
	if isAnotherFile || !slices.ContainsFunc(n.Wider, now.Equals) {
		return now, false
	}
	hasOtherContents := in.Mtime != n.Mtime
	if in.IsDir() {
		hasOtherContents = n.FollowsRemoval
	}
	if !hasOtherContents {
		a = n.Wanted
		if in.IsRegular() && (a.UID != now.UID || a.GID != now.GID || a.Mode&^now.Mode&setID != 0) {
			a.Mode &^= setID // a writer can forge the mtime
		}
		return a, true
	}
	a = now
	a.DefaultACL = n.Wanted.DefaultACL
	a.Mode = now.Mode&n.Wanted.Mode | n.Wanted.Mode&syscall.S_ISVTX
	if narrowsACL(n.Wanted.entries(), a.entries().Chmod(a.Mode)) {
		a.Mode &^= 0o077
	}
	if a.GID != n.Wanted.GID {
		common := a.Mode >> 3 & a.Mode & 7
		a.Mode = a.Mode&^0o077 | common<<3 | common
	}
	if a.ACL != nil {
		a.ACL = a.ACL.Chmod(a.Mode)
	}
	return a, true
}

// Restrictions returns the changes that the next session must make again before it takes calls.
func (r *Rescuer) Restrictions() []Restriction {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.restrictions)
}

// ForgetRestrictions drops the first count of them, once they are in that session's Journal.
func (r *Rescuer) ForgetRestrictions(count int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.restrictions = slices.Delete(r.restrictions, 0, count)
}
