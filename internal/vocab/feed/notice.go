// Package feed has the notices with which file servers announce their changes, and the queues on their way.
//
//	fs ──► Outbox ──lock stream──► leader ──► Queue ──Subscribe──► Queue ──► dfs watch, or a mount's replay
//
// # Contract
//
//   - A notice is queued after its operation has committed, so every mount can read the change by then. The change need
//     not be durable.
//   - A session's notices keep their order. They also precede its next release of a lock, so the changes of two sessions
//     to one directory keep theirs. Only a merged Modify and a CloseWrite may come later; see Moves.
//   - Nobody waits for a queue. A full one drops notices, and has a Gap in their place.
//   - A Gap follows the changes that it stands for. A scan that begins after a Gap misses nothing.
//   - Nothing is stored. Without a subscriber, nothing is queued or sent.
package feed

import (
	"strings"
	"syscall"
)

// Kind says what has happened. The numbers are on the wire.
type Kind uint8

// The kinds of notices.
const (
	Gap        Kind = iota // notices were lost
	Create                 // a new name, for a new inode or as a hard link
	Modify                 // a write, a truncation, an allocation, or a new mtime alone
	Attrib                 // another change of attributes
	CloseWrite             // the close of a file that was open for writing
	Delete
	Move // an exchange is two moves
)

var kindNames = [...]string{"gap", "create", "modify", "attrib", "close-write", "delete", "move"}

// String returns the word of dfs watch.
func (k Kind) String() string { return kindNames[k] }

// ChangesName reports whether the kind changes a directory's entries, rather than the inode behind an entry.
func (k Kind) ChangesName() bool { return k == Create || k == Delete || k == Move }

// Place is a name in a directory. The zero value is an unknown place.
type Place struct {
	Dir  uint64
	Name string
}

const nameBytesMax = 255

// IsValid reports whether a directory can have the name.
func (p Place) IsValid() bool {
	isSpecial := p.Name == "" || p.Name == "." || p.Name == ".."
	return p.Dir != 0 && !isSpecial && len(p.Name) <= nameBytesMax && !strings.ContainsAny(p.Name, "/\x00")
}

// Notice announces one change.
type Notice struct {
	Kind    Kind
	Type    uint32 // the S_IFMT bits of the inode's mode
	Ino     uint64
	At      Place  // may be zero in a Modify or Attrib of a directory, which its inode identifies
	To      Place  // of a Move
	Victim  uint64 // the inode that a Move has replaced, or 0
	Session uint64 // the session that has made the change; the leader sets it
	Reason  string // of a Gap, for people
}

// NewGap returns a notice of the kind Gap.
func NewGap(reason string) Notice { return Notice{Kind: Gap, Reason: reason} }

// IsDir reports whether the notice is about a directory.
func (n *Notice) IsDir() bool { return n.Type == syscall.S_IFDIR }

// reasonBytesMax has room for a session's name.
const reasonBytesMax = 8 << 10

// IsValid reports whether the notice has all that its kind needs, and nothing else.
func (n *Notice) IsValid() bool {
	fits := func(p Place, isNeeded bool) bool { return isNeeded && p.IsValid() || !isNeeded && p == Place{} }
	switch {
	case n.Kind == Gap:
		return len(n.Reason) <= reasonBytesMax && *n == Notice{Reason: n.Reason, Session: n.Session}
	case n.Kind > Move, n.Ino == 0, n.Reason != "", n.Type&^syscall.S_IFMT != 0:
		return false
	case n.Victim != 0 && n.Kind != Move, n.Kind == CloseWrite && n.IsDir():
		return false
	}
	isByInode := n.IsDir() && !n.Kind.ChangesName() && n.At == Place{}
	return fits(n.At, !isByInode) && fits(n.To, n.Kind == Move)
}

// Announcement is the feed's part of a client's message on the lock stream.
type Announcement struct {
	Obeyed  Demand // the newest that the client has obeyed; 0 if there is no news
	Notices []Notice
}

// Demand is the feed's part of the leader's message on the lock stream. It counts how often the first subscriber has come
// or the last one has left, so it is odd while notices are wanted. 0 is no news.
type Demand uint64

// IsOn reports whether notices are wanted.
func (d Demand) IsOn() bool { return d%2 == 1 }

// The prefixes of the names that a share gives to a file before its final name. Such names are not announced.
const (
	BesidePrefix     = ".dfs-webdav-"
	UnfinishedPrefix = ".dfs-unfinished-"
)

// IsTemporary reports whether a name has one of those prefixes.
func (p Place) IsTemporary() bool {
	return strings.HasPrefix(p.Name, BesidePrefix) || strings.HasPrefix(p.Name, UnfinishedPrefix)
}

// AttrQuery asks for the attributes with which a mount replies to its kernel while it replays a notice.
type AttrQuery struct {
	Ino       uint64
	IsSetAttr bool // the kernel's request is a SETATTR
}
