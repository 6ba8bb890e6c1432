package account

import (
	"encoding/binary"
	"slices"
	"syscall"
)

const (
	// Shared is the name of the folder that all accounts may change.
	Shared = "shared"
	// SharedGID is the group of that folder. Every account is a member.
	SharedGID = 70000
	// SealXattr is set by a share to close an old version in that folder's trash to all but its owner, and removed to
	// open it again. The value is "VIEWER UNDOER": the uids for which the entry is kept, and that may also restore it.
	SealXattr = "trusted.dfs.seal"
)

// Linux's format of an ACL in an extended attribute: a version, then entries with a tag, permissions and an id.
const (
	aclVersion                   = 2
	aclHeadBytes, aclEntryBytes  = 4, 8
	tagOwner, tagGroup, tagOther = 0x01, 0x04, 0x20
	tagUser, tagMask             = 0x02, 0x10
	noID                         = 1<<32 - 1
)

// SharedMode returns the mode with which every account can change a file of that kind. The owner needs the permissions
// too, because whoever replaces a file becomes its owner.
func SharedMode(kind, mode uint32) uint32 {
	if kind&syscall.S_IFMT == syscall.S_IFDIR {
		return mode&^syscall.S_ISVTX | syscall.S_ISGID | 0o770
	}
	return mode | 0o660
}

// SharedACL returns the default ACL of the shared folder, which overrides the umask of a mount's users.
func SharedACL() []byte {
	acl := binary.LittleEndian.AppendUint32(nil, aclVersion)
	for _, e := range []struct{ tag, permissions uint16 }{{tagOwner, 7}, {tagGroup, 7}, {tagOther, 0}} {
		acl = binary.LittleEndian.AppendUint16(acl, e.tag)
		acl = binary.LittleEndian.AppendUint16(acl, e.permissions)
		acl = binary.LittleEndian.AppendUint32(acl, noID)
	}
	return acl
}

// WidenACL is SharedMode for an ACL of a file with that mode. An entry for a user overrides that of the group, so it
// is widened too if its uid can only be an account's.
func WidenACL(acl []byte, mode uint32) []byte {
	needed := byte(SharedMode(mode, 0) >> 3 & 7)
	acl = slices.Clone(acl)
	for at := aclHeadBytes; at+aclEntryBytes <= len(acl); at += aclEntryBytes {
		tag, id := binary.LittleEndian.Uint16(acl[at:]), binary.LittleEndian.Uint32(acl[at+4:])
		if namesAccount := tag == tagUser && IsAutomatic(id); namesAccount || tag == tagGroup || tag == tagMask {
			acl[at+2] |= needed
		}
	}
	return acl
}
