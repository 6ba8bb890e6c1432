package fileconn

import (
	"context"
	"syscall"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

const (
	// writeClearsSetID is a flag of filepb.WriteRequest.
	writeClearsSetID = 1
	capabilityXattr  = "security.capability"
)

// Restrictions keep a connection from making files through which a user of a mount would gain rights, even if the
// connection acts as root. It can neither make such a file, nor link one or change who may use it: KindPermission.
type Restrictions struct {
	NoSetID   bool // set-id files and file capabilities. A write or a truncation clears the set-id bits.
	NoDevices bool
}

type restrictionsKey struct{}

// WithRestrictions returns a context for DialWith.
func WithRestrictions(ctx context.Context, r Restrictions) context.Context {
	return context.WithValue(ctx, restrictionsKey{}, r)
}

// check takes a mode with the file's type.
func (r Restrictions) check(mode uint32) error {
	kind := mode & syscall.S_IFMT
	isDevice := kind == syscall.S_IFCHR || kind == syscall.S_IFBLK
	isSetID := kind != syscall.S_IFDIR && mode&(syscall.S_ISUID|syscall.S_ISGID) != 0
	switch {
	case r.NoDevices && isDevice:
		return errors.New(errors.KindPermission, "devices are not allowed")
	case r.NoSetID && isSetID:
		return errors.New(errors.KindPermission, "set-id files are not allowed")
	}
	return nil
}

// restrictedFiles applies Restrictions to the requests, so that they hold for every protocol above the connection.
type restrictedFiles struct {
	filepb.FilesClient
	Restrictions
}

func (f restrictedFiles) Mknod(ctx context.Context, r *filepb.MakeRequest, o ...grpc.CallOption,
) (*filepb.EntryResponse, error) {
	if err := f.check(r.GetMode()); err != nil {
		return nil, err
	}
	return f.FilesClient.Mknod(ctx, r, o...)
}

func (f restrictedFiles) Create(ctx context.Context, r *filepb.MakeRequest, o ...grpc.CallOption,
) (*filepb.OpenResponse, error) {
	if err := f.check(withType(r.GetMode(), syscall.S_IFREG)); err != nil {
		return nil, err
	}
	return f.FilesClient.Create(ctx, r, o...)
}

func (f restrictedFiles) Tmpfile(ctx context.Context, r *filepb.MakeRequest, o ...grpc.CallOption,
) (*filepb.OpenResponse, error) {
	if err := f.check(withType(r.GetMode(), syscall.S_IFREG)); err != nil {
		return nil, err
	}
	return f.FilesClient.Tmpfile(ctx, r, o...)
}

func (f restrictedFiles) CreateFile(ctx context.Context, r *filepb.CreateFileRequest, o ...grpc.CallOption,
) (*filepb.Empty, error) {
	if err := f.check(withType(r.GetMode(), syscall.S_IFREG)); err != nil {
		return nil, err
	}
	return f.FilesClient.CreateFile(ctx, r, o...)
}

func (f restrictedFiles) Write(ctx context.Context, r *filepb.WriteRequest, o ...grpc.CallOption,
) (*filepb.WriteResponse, error) {
	if f.NoSetID {
		r.Flags |= writeClearsSetID
	}
	return f.FilesClient.Write(ctx, r, o...)
}

func (f restrictedFiles) SetAttr(ctx context.Context, r *filepb.SetAttrRequest, o ...grpc.CallOption,
) (*filepb.EntryResponse, error) {
	if f.NoSetID && r.Size != nil {
		r.KillPriv = true
	}
	if changesAccess := r.Mode != nil || r.Uid != nil || r.Gid != nil; changesAccess {
		old, err := f.modeOf(ctx, r.GetCaller(), r.GetIno())
		if err != nil {
			return nil, err
		}
		// A new owner without a new mode clears the set-id bits.
		if err := f.check(withType(r.GetMode(), old)); err != nil {
			return nil, err
		}
	}
	return f.FilesClient.SetAttr(ctx, r, o...)
}

func (f restrictedFiles) Link(ctx context.Context, r *filepb.LinkRequest, o ...grpc.CallOption,
) (*filepb.EntryResponse, error) {
	if err := f.checkInode(ctx, r.GetCaller(), r.GetIno()); err != nil {
		return nil, err
	}
	return f.FilesClient.Link(ctx, r, o...)
}

// SetXattr checks the inode, because an ACL is a change of the mode.
func (f restrictedFiles) SetXattr(ctx context.Context, r *filepb.XattrRequest, o ...grpc.CallOption,
) (*filepb.Empty, error) {
	if f.NoSetID && string(r.GetName()) == capabilityXattr {
		return nil, errors.New(errors.KindPermission, "file capabilities are not allowed")
	}
	if err := f.checkInode(ctx, r.GetCaller(), r.GetIno()); err != nil {
		return nil, err
	}
	return f.FilesClient.SetXattr(ctx, r, o...)
}

func (f restrictedFiles) checkInode(ctx context.Context, caller *filepb.Caller, ino uint64) error {
	mode, err := f.modeOf(ctx, caller, ino)
	if err != nil {
		return err
	}
	return f.check(mode)
}

func (f restrictedFiles) modeOf(ctx context.Context, caller *filepb.Caller, ino uint64) (uint32, error) {
	reply, err := f.GetAttr(ctx, &filepb.InodeRequest{Caller: caller, Ino: ino})
	return reply.GetAttr().GetMode(), err
}

// withType returns mode with the file type of another mode.
func withType(mode, other uint32) uint32 { return mode&^syscall.S_IFMT | other&syscall.S_IFMT }
