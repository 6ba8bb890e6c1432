// Package restoring is the contract between dfs snapshot restore and its file server.
//
// A slot names its inode and piece, so only a file with that inode number can point to it. Therefore a pooled file is
// restored under its old number: in place if the inode still exists, and otherwise in a new inode with that number.
// This is the one case in which a number returns, and only that of a regular file does.
//
// # Contract
//
//   - A call changes or removes only a Version that its caller has seen. So what a program writes meanwhile is not lost.
//   - An open file loses no name, unless the caller has allowed that. Its program would write on into a nameless file.
//   - A draft has no name until Link, and a crash frees it. So nobody sees a part of a draft.
//   - A Step is one record, unless its extended attributes are large. Only root can open a mix of two contents.
//   - The store refuses a record that points to a slot which has been freed. That ends the session, so the caller needs
//     a session of its own.
package restoring

import (
	"context"
	stderrors "errors"
	"regexp"

	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/pool/slot"
)

// SessionName is the name of the session in which a restore changes files.
const SessionName = "dfs snapshot restore"

// UndoPrefix begins the name of a snapshot that can undo a restore or a repair. The schedule lets it expire.
const UndoPrefix = "auto-before-"

// UndoName matches the whole of such a name, because an owner's snapshot may have the prefix too.
var UndoName = regexp.MustCompile(`^` + UndoPrefix + `(restore|repair)-\d{4}-\d\d-\d\dT\d{6}(\.\d{3})?Z(-\d+)?$`)

// The refusals of Files. They change nothing.
var (
	// ErrChanged says that a file or a name is not as the caller has seen it.
	ErrChanged = stderrors.New("a program has changed it meanwhile")
	// ErrOpen says that a file which would lose a name is open on some machine.
	ErrOpen = stderrors.New("a program has it open")
	// ErrInUse says that an inode cannot serve: it is open, is gone, or its number is not free. A copy can.
	ErrInUse = stderrors.New("its inode is in use")
)

// Version is a state of an inode. The changes made through Files do not end it. The zero Version is no file.
type Version struct {
	Ino   uint64
	Ctime layout.Time
}

// VersionOf returns the version of an inode, which may be nil.
func VersionOf(in *layout.Inode) Version {
	if in == nil {
		return Version{}
	}
	return Version{Ino: in.Ino, Ctime: in.Ctime}
}

// Name is an entry of a directory.
type Name struct {
	Dir  uint64
	Base string
}

// Piece is an aligned 256 KiB of a file in a snapshot.
type Piece struct {
	Number  uint64
	Pointer filemap.Pointer
	Stored  slot.Mask // the blocks that are in the store
	Data    []byte    // of those blocks, in order
}

// Xattr is an extended attribute.
type Xattr struct {
	Name  string
	Value []byte
}

// Step is one change that brings a file nearer to its state in a snapshot.
type Step struct {
	Old *layout.Inode // in the snapshot
	At  Name          // for watchers; zero for a draft
	// Contents says that the file has Old's number, that Old has a map, and that the steps replace all pieces that differ.
	Contents bool
	Pieces   []Piece // ascending; together they cost at most StepBytesMax
	IsFirst  bool
	// IsLast also sets the size of the Contents, and the owner, mode, extended attributes and times.
	IsLast    bool
	KeepTimes bool
	Xattrs    []Xattr
}

// StepBytesMax leaves room in a record for an inode and its extended attributes.
const StepBytesMax = 360 << 10

// Cost returns the most that a piece adds to a record, with its map page if the piece before it lies in another.
func (p Piece) Cost(beginsPage bool) int {
	const eventsAndTrimBytes, rangeAndTrimBytes = 56, 64
	cost := eventsAndTrimBytes + p.Stored.Count()*(slot.BlockSize+rangeAndTrimBytes)
	if beginsPage {
		cost += slot.BlockSize + rangeAndTrimBytes
	}
	return cost
}

// Draft is an open file without a name. Its owner writes and releases it through the file server.
type Draft struct {
	Ino    uint64
	Handle uint64
}

// Source describes the inode of a Draft.
type Source struct {
	Old        *layout.Inode // gives the type; not a directory
	Target     string        // of a symbolic link
	SameNumber bool          // as Old
}

// Placement gives a file a name.
type Placement struct {
	File     Version
	To       Name
	Replaces Version // what To may lead to; not a directory
	From     Name    // a name that File loses with that, if it still has it; may be zero
}

// Files is a file server as a restore uses it. It is safe for concurrent use, and checks no permissions.
type Files interface {
	// IsOpen reports whether any mount or thin client has a file open. The lock service does not know in which mode.
	IsOpen(ctx context.Context, ino uint64) (bool, error)
	// Create makes an empty draft for a directory, which only root can open.
	Create(ctx context.Context, dir uint64, s Source) (Draft, error)
	// Apply makes a step. A directory or a draft has no version to check. An open file gets no other contents, owner
	// or privilege.
	Apply(ctx context.Context, file Version, s Step) error
	// Link makes a placement in one record.
	Link(ctx context.Context, p Placement) error
	// Unlink removes a name of a file that is no directory. It does nothing if the name is gone.
	Unlink(ctx context.Context, at Name, file Version) error
}
