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
)

// Linux's format of an ACL in an extended attribute: a version, then entries with a tag, permissions and an id.
const (
	aclVersion                   = 2
	aclHeadBytes, aclEntryBytes  = 4, 8
	tagOwner, tagGroup, tagOther = 0x01, 0x04, 0x20
	tagMask                      = 0x10
	noID                         = 1<<32 - 1
)

// SharedMode adds what the group needs to a mode with a file type.
func SharedMode(mode uint32) uint32 {
	if mode&syscall.S_IFMT == syscall.S_IFDIR {
		return mode | syscall.S_ISGID | 0o070
	}
	return mode | 0o060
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

// WidenACL is SharedMode for an ACL of a file with that mode.
func WidenACL(acl []byte, mode uint32) []byte {
	needed := byte(SharedMode(mode&syscall.S_IFMT) >> 3 & 7)
	acl = slices.Clone(acl)
	for at := aclHeadBytes; at+aclEntryBytes <= len(acl); at += aclEntryBytes {
		if tag := binary.LittleEndian.Uint16(acl[at:]); tag == tagGroup || tag == tagMask {
			acl[at+2] |= needed
		}
	}
	return acl
}
