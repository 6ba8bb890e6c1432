package filerpc

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"slices"

	"google.golang.org/grpc"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

// A mount's requests have passed the kernel's system call layer, and a thin client's have not. So validate refuses the
// values that no system call can deliver. It leaves out these fields:
//
//   - Inode, handle, session and snapshot numbers are checked when they are looked up.
//   - Modes, umasks and open flags lose their unknown bits, as in the kernel. The mode of Mknod is checked by package fs.
//   - Package fs checks what a kernel passes on unchecked: file sizes, ACLs, and the flags and modes of rename, setxattr,
//     access, fallocate and lseek.
//   - Every cookie, lock owner, pid and device number is valid.

const (
	groupsMax = 1 << 16        // Linux's NGROUPS_MAX
	noID      = math.MaxUint32 // (uid_t)-1, which names no user or group

	writeFlagsKnown = writeKillPriv | writeAs | writeAtEnd | filepb.WriteMayBeShort | filepb.WriteInOrder
)

// validating returns desc with validate between the server's interceptor and each method.
func validating(desc *grpc.ServiceDesc) *grpc.ServiceDesc {
	out := *desc
	out.Methods = slices.Clone(desc.Methods)
	for i, m := range desc.Methods {
		out.Methods[i].Handler = func(srv any, ctx context.Context, decode func(any) error,
			outer grpc.UnaryServerInterceptor,
		) (any, error) {
			return m.Handler(srv, ctx, decode, validateAfter(outer))
		}
	}
	return &out
}

func validateAfter(outer grpc.UnaryServerInterceptor) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, request any, info *grpc.UnaryServerInfo, method grpc.UnaryHandler) (any, error) {
		checked := func(ctx context.Context, request any) (any, error) {
			if err := validate(request); err != nil {
				return nil, err
			}
			return method(optionalIfMarked(ctx), request)
		}
		if outer == nil {
			return checked(ctx, request)
		}
		return outer(ctx, request, info, checked)
	}
}

// validate refuses a request of a type that it does not list, so a new call cannot skip it.
func validate(request any) error {
	switch r := request.(type) {
	case *filepb.Empty:
		return nil
	case *filepb.SessionRequest:
		return checkClient(r.Client)
	case *filepb.InodeRequest:
		return cmp.Or(checkCaller(r.Caller), checkClient(r.Client))
	case *filepb.AccessRequest:
		return checkCaller(r.Caller)
	case *filepb.NameRequest:
		return cmp.Or(checkCaller(r.Caller), checkName(r.Name))
	case *filepb.MakeRequest:
		return cmp.Or(checkCaller(r.Caller), checkClient(r.Client), checkName(r.Name),
			checkString("the target of a link", r.Target, layout.SymlinkMax, errors.KindNameTooLong))
	case *filepb.CreateFileRequest:
		return cmp.Or(checkCaller(r.Caller), checkName(r.Name), checkLength(uint64(len(r.Data))))
	case *filepb.LinkRequest:
		return cmp.Or(checkCaller(r.Caller), checkName(r.Name))
	case *filepb.RenameRequest:
		return cmp.Or(checkCaller(r.Caller), checkName(r.Name), checkName(r.NewName))
	case *filepb.SetAttrRequest:
		return cmp.Or(checkCaller(r.Caller), checkHandle(r.Handle), checkIDs(r.GetUid(), r.GetGid()),
			checkOffsets(r.GetSize()), checkTime(r.Atime), checkTime(r.Mtime))
	case *filepb.OpenRequest:
		return cmp.Or(checkCaller(r.Caller), checkClient(r.Client))
	case *filepb.XattrRequest:
		return cmp.Or(checkCaller(r.Caller), checkXattrValue(r.Name, r.Value),
			checkString("the name of an attribute", r.Name, layout.XattrNameMax, errors.KindRange))
	case *filepb.HandleRequest:
		return checkHandle(r.Handle)
	case *filepb.ReadDirRequest:
		return checkHandle(r.Handle)
	case *filepb.SeekRequest:
		return checkHandle(r.Handle) // a negative offset gives ENXIO, like any other beyond the end
	case *filepb.ReadRequest:
		return cmp.Or(checkHandle(r.Handle), checkOffsets(r.Offset), checkLength(uint64(r.Length)))
	case *filepb.WriteRequest:
		return cmp.Or(checkHandle(r.Handle), checkOffsets(r.Offset), checkLength(uint64(len(r.Data))),
			require(r.Flags&^writeFlagsKnown == 0, "a write has unknown flags"))
	case *filepb.RangeRequest:
		return cmp.Or(checkHandle(r.Handle), checkOffsets(r.Offset, r.Length))
	case *filepb.CopyRequest:
		return cmp.Or(checkHandle(r.From), checkHandle(r.To), checkOffsets(r.FromOffset, r.ToOffset))
	case *filepb.LockRequest:
		return cmp.Or(checkHandle(r.Handle), checkOffsets(r.Lock.GetStart()),
			require(r.Lock != nil && r.Lock.Type <= uint32(fs.LockUnlock), "a lock has an unknown type"))
	}
	return errors.New(errors.KindNotSupported, "the file service cannot validate a %T", request)
}

func require(ok bool, otherwise string) error {
	if ok {
		return nil
	}
	return errors.New(errors.KindInvalid, "%s", otherwise)
}

func checkCaller(c *filepb.Caller) error {
	return cmp.Or(checkIDs(c.GetUid(), c.GetGid()), checkIDs(c.GetGroups()...),
		require(len(c.GetGroups()) <= groupsMax, "a caller has more than 65,536 groups"))
}

func checkIDs(ids ...uint32) error {
	return require(!slices.Contains(ids, noID), "-1 is not the id of a user or group")
}

// checkClient accepts an empty id, because several calls share each message.
func checkClient(id []byte) error {
	return require(len(id) == 0 || len(id) == clientIDBytes, "a client's id must have 16 bytes")
}

func checkHandle(h *filepb.Handle) error { return checkClient(h.GetClient()) }

func checkOffsets(offsets ...uint64) error {
	return require(slices.Max(offsets) <= math.MaxInt64, "an offset or size is negative")
}

func checkTime(t *filepb.Time) error {
	return require(t.GetNanos() < 1e9, "a time has more than 999,999,999 nanoseconds")
}

func checkName(name []byte) error {
	return cmp.Or(checkString("a name", name, layout.NameMax, errors.KindNameTooLong),
		require(bytes.IndexByte(name, '/') < 0, "a name contains a slash"))
}

// checkString checks what a system call takes as a C string.
func checkString(what string, s []byte, bytesMax int, tooLong errors.Kind) error {
	switch {
	case len(s) > bytesMax:
		return errors.New(tooLong, "%s has %d bytes, and the limit is %d", what, len(s), bytesMax)
	case bytes.IndexByte(s, 0) >= 0:
		return errors.New(errors.KindInvalid, "%s contains a NUL byte", what)
	}
	return nil
}

func checkXattrValue(name, value []byte) error {
	if len(value) > layout.XattrValueMax {
		return errors.New(errors.KindTooBig, "the value of an attribute has %d bytes, and the limit is %d",
			len(value), layout.XattrValueMax)
	}
	return require(string(name) != "security.capability" || len(value) == 0 || isCapability(value),
		"the value of security.capability is malformed")
}

// isCapability reports whether value is a struct vfs_cap_data of revision 2 or 3. See cap_convert_nscap in Linux.
func isCapability(value []byte) bool {
	const effective = 1
	revision := map[int]uint32{20: 2 << 24, 24: 3 << 24}[len(value)]
	return revision != 0 && binary.LittleEndian.Uint32(value)&^effective == revision
}

// checkLength refuses a transfer beyond DataBytesMax.
func checkLength(n uint64) error {
	if n > DataBytesMax {
		return errors.New(errors.KindInvalid, "one call carries at most %d bytes, not %d", DataBytesMax, n)
	}
	return nil
}
