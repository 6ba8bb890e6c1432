package filerpc

import (
	"context"
	"slices"
	"strings"
	"syscall"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/auth/account"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

const (
	// proofKey is the metadata that carries a filepb.Proof.
	proofKey = "dfs-proof-bin"
	// depthMax is the greatest number of directories between a confined client's root and a directory that it uses.
	depthMax = 4096
)

// subtree decides, for one request, which inodes a client with a certificate may name. The request carries
// all that is needed, so every node gives the same answer. An inode is admitted in one of three ways:
//
//   - A directory is admitted if its parent pointers lead to the subtree's root.
//   - A file is admitted if the request gives a name of the file in such a directory.
//   - An open file is admitted by the ticket that its open returned, even if the file has lost its name since.
//
// The client must be allowed to search each directory on the way. A guessed inode number therefore reaches no more than
// a path would.
//
// For an account, the way must also lead through its home or the shared folder. It can list and look up the other entries
// of its root, but neither use nor change them.
type subtree struct {
	files   fs.FileSystem
	view    blockstore.View
	id      pki.Identity
	tickets *tickets
	proof   *filepb.Proof
	root    fs.Ino // 0 until findRoot has run
	known   fs.Ino // an inode that is admitted without a proof; 0: none
}

// superuser makes the lookups that only follow the tree.
var superuser = &fs.Caller{Check: true}

// errOutside is the error for an inode that is not admitted. A client cannot tell such an inode from a removed one.
func errOutside(ino fs.Ino) error {
	return errors.New(errors.KindStale, "inode %d does not exist any more", ino)
}

// proofOf decodes the proof of a request. The result is nil if there is none.
func proofOf(ctx context.Context) (*filepb.Proof, error) {
	values := metadata.ValueFromIncomingContext(ctx, proofKey)
	if len(values) == 0 {
		return nil, nil
	}
	var p filepb.Proof
	if err := proto.Unmarshal([]byte(values[0]), &p); err != nil {
		return nil, errors.New(errors.KindInvalid, "the proof of a request: %w", err)
	}
	return &p, nil
}

// findRoot resolves the certificate's path. It follows no symbolic link, because another client may have made the link.
func (t *subtree) findRoot(ctx context.Context) error {
	if t.root != 0 {
		return nil
	}
	if t.id.Item != nil {
		t.root = linkRoot
		return nil
	}
	at := fs.RootIno
	for name := range strings.FieldsFuncSeq(t.id.Subtree, func(r rune) bool { return r == '/' }) {
		e, err := t.files.Lookup(ctx, superuser, at, name)
		if errors.Is(err, errors.KindNotExist) || err == nil && e.Attr.Mode&syscall.S_IFMT != syscall.S_IFDIR {
			return errors.New(errors.KindNotExist, "the certificate of %s is for the subtree %q, which is not a directory",
				t.id, t.id.Subtree)
		}
		if err != nil {
			return err
		}
		at = e.Attr.Ino
	}
	t.root = at
	return nil
}

func (t *subtree) user() *fs.Caller {
	return &fs.Caller{UID: t.id.UID, GID: t.id.GID, Groups: t.id.Groups, Subtree: t.id.Subtree, Tops: account.TopsOf(t.id),
		Check: true}
}

// admitDir returns the inode number of a directory that the client names. The client's number of its root is RootIno.
func (t *subtree) admitDir(ctx context.Context, dir fs.Ino) (fs.Ino, error) {
	if err := t.findRoot(ctx); err != nil {
		return 0, err
	}
	if dir == fs.RootIno {
		return t.root, nil
	}
	user := t.user()
	var denied error // reported only for a directory inside the subtree
	for at, depth := dir, 0; at != t.root; depth++ {
		if at == fs.RootIno || depth == depthMax {
			return 0, errOutside(dir)
		}
		parent, err := t.files.Lookup(ctx, superuser, at, "..")
		if errors.Is(err, errors.KindNotDir) || errors.Is(err, errors.KindStale) {
			return 0, errOutside(dir)
		}
		if err != nil {
			return 0, err
		}
		if denied == nil && parent.Attr.Ino == t.root {
			denied = t.checkTopDir(ctx, at)
		}
		if at = parent.Attr.Ino; denied == nil {
			denied = t.files.Access(ctx, user, at, layout.MayExec)
		}
	}
	return dir, denied
}

// checkTopDir refuses a subdirectory of an account's root, except its home and the shared folder.
func (t *subtree) checkTopDir(ctx context.Context, dir fs.Ino) error {
	tops := account.TopsOf(t.id)
	if tops == nil {
		return nil
	}
	refusal := errors.Of(errors.KindAccess)
	for _, name := range tops {
		switch e, err := t.files.Lookup(ctx, superuser, t.root, name); {
		case err == nil && e.Attr.Ino == dir:
			return nil
		case err != nil && !errors.Is(err, errors.KindNotExist):
			refusal = err // a damaged home does not close the shared folder
		}
	}
	return refusal
}

// checkTopName is checkTopDir for an entry of a directory that is admitted.
func (t *subtree) checkTopName(dir fs.Ino, name string) error {
	tops := account.TopsOf(t.id)
	if isRoot := t.shown(dir) == fs.RootIno; isRoot && tops != nil && !slices.Contains(tops, name) {
		return errors.Of(errors.KindAccess)
	}
	return nil
}

// admitEntry is admitDir for a call that uses, makes or removes an entry of the directory.
func (t *subtree) admitEntry(ctx context.Context, dir fs.Ino, name string) (fs.Ino, error) {
	dir, err := t.admitDir(ctx, dir)
	if err != nil {
		return 0, err
	}
	return dir, t.checkTopName(dir, name)
}

// admit returns the inode number of a file or directory that the client names for these uses.
func (t *subtree) admit(ctx context.Context, ino fs.Ino, needs rights) (fs.Ino, error) {
	if ino != fs.RootIno && (ino == t.known || t.hasTicket(ino, needs)) {
		return ino, nil
	}
	if ino != fs.RootIno && t.proof.GetDir() != 0 {
		return ino, t.checkName(ctx, ino)
	}
	return t.admitDir(ctx, ino)
}

// checkName verifies that the name in the proof leads to ino.
func (t *subtree) checkName(ctx context.Context, ino fs.Ino) error {
	name := string(t.proof.GetName())
	if name == ".." {
		return errOutside(ino)
	}
	dir, err := t.admitEntry(ctx, fs.Ino(t.proof.GetDir()), name)
	if err != nil {
		return err
	}
	e, err := t.files.Lookup(ctx, t.user(), dir, name)
	if errors.Is(err, errors.KindNotExist) || err == nil && e.Attr.Ino != ino {
		return errOutside(ino)
	}
	return err
}

// hasTicket is false for a public link, which must not reopen a file that has left its folder.
func (t *subtree) hasTicket(ino fs.Ino, needs rights) bool {
	return t.id.Item == nil && t.tickets.verify(t.proof.GetTickets(), t.permit(ino, needs))
}

func (t *subtree) permit(ino fs.Ino, r rights) permit { return permit{holderOf(t.id), t.view, ino, r} }

// shown returns the number by which the client knows an inode.
func (t *subtree) shown(ino fs.Ino) fs.Ino {
	if ino == t.root {
		return fs.RootIno
	}
	return ino
}

func (t *subtree) shownEntry(e fs.Entry, err error) (fs.Entry, error) {
	e.Attr.Ino = t.shown(e.Attr.Ino)
	return e, err
}
