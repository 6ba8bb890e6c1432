package posixclient

import (
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

// Flags of Setxattr, as in setxattr(2).
const (
	XattrCreate  = 1 // fail with EEXIST if the attribute exists
	XattrReplace = 2 // fail with ENODATA if it does not
)

// Listxattr returns the names of the extended attributes of path.
func (c *Client) Listxattr(path string) ([]string, error) {
	return c.named(path, true).list("listxattr")
}

// Llistxattr is Listxattr of a symlink itself.
func (c *Client) Llistxattr(path string) ([]string, error) {
	return c.named(path, false).list("llistxattr")
}

// Listxattr returns the names of the file's extended attributes.
func (f *File) Listxattr() ([]string, error) { return f.xattrs().list("flistxattr") }

// Getxattr returns the value of an extended attribute, or ENODATA.
func (c *Client) Getxattr(path, name string) ([]byte, error) {
	return c.named(path, true).get("getxattr", name)
}

// Lgetxattr is Getxattr of a symlink itself.
func (c *Client) Lgetxattr(path, name string) ([]byte, error) {
	return c.named(path, false).get("lgetxattr", name)
}

// Getxattr returns the value of an extended attribute, or ENODATA.
func (f *File) Getxattr(name string) ([]byte, error) { return f.xattrs().get("fgetxattr", name) }

// Setxattr sets an extended attribute to a value of at most 64 KiB. flags is 0, XattrCreate or XattrReplace.
func (c *Client) Setxattr(path, name string, value []byte, flags int) error {
	return c.named(path, true).set("setxattr", name, value, flags)
}

// Lsetxattr is Setxattr of a symlink itself.
func (c *Client) Lsetxattr(path, name string, value []byte, flags int) error {
	return c.named(path, false).set("lsetxattr", name, value, flags)
}

// Setxattr is Client.Setxattr of the open file.
func (f *File) Setxattr(name string, value []byte, flags int) error {
	return f.xattrs().set("fsetxattr", name, value, flags)
}

// Removexattr removes an extended attribute, or fails with ENODATA.
func (c *Client) Removexattr(path, name string) error {
	return c.named(path, true).remove("removexattr", name)
}

// Lremovexattr is Removexattr of a symlink itself.
func (c *Client) Lremovexattr(path, name string) error {
	return c.named(path, false).remove("lremovexattr", name)
}

// Removexattr removes an extended attribute, or fails with ENODATA.
func (f *File) Removexattr(name string) error { return f.xattrs().remove("fremovexattr", name) }

// xattrs is the file whose extended attributes a call is about.
type xattrs struct {
	path string
	// with finds the file and calls use with it.
	with func(use func(node) error) error
}

func (c *Client) named(path string, follow bool) xattrs {
	return xattrs{path, func(use func(node) error) error { return c.withNode(path, follow, use) }}
}

func (f *File) xattrs() xattrs {
	return xattrs{f.path, func(use func(node) error) error {
		if err := f.open.Alive(); err != nil {
			return err
		}
		if err := f.checkInside(); err != nil {
			return err
		}
		return use(node{&filepb.Attr{Ino: f.open.Ino()}, f.c})
	}}
}

func (x xattrs) list(op string) (names []string, err error) {
	err = x.with(func(n node) error {
		if n.virtual() {
			return nil
		}
		reply, err := query(n.c, op+" "+x.path, filepb.FilesClient.ListXattr,
			&filepb.InodeRequest{Caller: n.c.caller(), Ino: n.GetIno()})
		for _, name := range reply.GetNames() {
			names = append(names, string(name))
		}
		return err
	})
	return names, pathError(op, x.path, err)
}

func (x xattrs) get(op, name string) (value []byte, err error) {
	err = x.with(func(n node) error {
		if n.virtual() {
			return errors.Of(errors.KindNoAttr)
		}
		reply, err := query(n.c, op+" "+x.path, filepb.FilesClient.GetXattr,
			&filepb.XattrRequest{Caller: n.c.caller(), Ino: n.GetIno(), Name: []byte(name)})
		value = reply.GetData()
		return err
	})
	return value, pathError(op, x.path, err)
}

func (x xattrs) set(op, name string, value []byte, flags int) error {
	const valueBytesMax = 64 << 10
	if len(value) > valueBytesMax { // a value beyond gRPC's limit would look like a failure of the node
		return pathError(op, x.path, errors.Of(errors.KindTooBig))
	}
	return x.change(op, filepb.FilesClient.SetXattr, &filepb.XattrRequest{Name: []byte(name), Value: value, Flags: uint32(flags)})
}

func (x xattrs) remove(op, name string) error {
	return x.change(op, filepb.FilesClient.RemoveXattr, &filepb.XattrRequest{Name: []byte(name)})
}

// xattrChange is the RPC SetXattr or RemoveXattr.
type xattrChange = rpc[*filepb.XattrRequest, *filepb.Empty]

func (x xattrs) change(op string, call xattrChange, r *filepb.XattrRequest) error {
	return pathError(op, x.path, x.with(func(n node) error {
		if n.c.view != liveView {
			return errors.Of(errors.KindReadOnly)
		}
		r.Caller, r.Ino = n.c.caller(), n.GetIno()
		return change(n.c, op+" "+x.path, call, r)
	}))
}
