package copytree

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"dfs/internal/base/errors"
)

// aclPrefix begins the names of the extended attributes that hold ACLs.
const aclPrefix = "system.posix_acl_"

// preserve gives the copy the attributes of its source. The owner comes first, because chown clears set-id bits and
// file capabilities. The mode follows the extended attributes, because it may take away the permission to set them.
// The times come last, because Options.Update takes them as the sign of a finished copy.
func (c *copier) preserve(from, to Path, info os.FileInfo) error {
	isLink, stat := info.Mode().Type() == os.ModeSymlink, to.stat
	if isLink {
		stat = to.lstat
	}
	current, err := stat()
	if err != nil || current.Mode().Type() != info.Mode().Type() {
		return err // a copy to /dev/null must not change the device
	}
	if !isLink {
		// The data was read and written through any symlinks, so the attributes go the same way.
		if from, err = followLinks(from); err != nil {
			return err
		}
		if to, err = followLinks(to); err != nil {
			return err
		}
	}
	st, mode := statOf(info), info.Mode()
	if has := statOf(current); has.Uid != st.Uid || has.Gid != st.Gid {
		switch err := to.FS.Lchown(to.Name, int(st.Uid), int(st.Gid)); {
		case isDenied(err) || errors.Is(err, errors.KindInvalid): // EINVAL: an id outside the user namespace
			mode &^= os.ModeSetuid | os.ModeSetgid
			_ = to.FS.Lchown(to.Name, -1, int(st.Gid)) // permitted to members of the group only
		case err != nil:
			return err
		}
	}
	if err := c.copyXattrs(from, to); err != nil {
		return err
	}
	if !isLink {
		if err := to.FS.Chmod(to.Name, mode); err != nil {
			return err
		}
	}
	return to.FS.Lchtimes(to.Name, time.Unix(st.Atim.Unix()), info.ModTime())
}

// symlinksMax is the length of the longest chain of symlinks that Linux follows.
const symlinksMax = 40

// followLinks returns the path of the file that p leads to.
func followLinks(p Path) (Path, error) {
	for range symlinksMax + 1 {
		target, err := p.FS.Readlink(p.Name)
		if errors.Is(err, errors.KindInvalid) { // not a symlink
			return p, nil
		}
		if err != nil {
			return p, err
		}
		if !strings.HasPrefix(target, "/") {
			target = Path{p.FS, parentName(p.Name)}.child(target).Name
		}
		p.Name = target
	}
	return p, errors.New(errors.KindLoop, "%s: too many levels of symbolic links", p)
}

// copyXattrs copies the ACLs, and with Archive all extended attributes. As with cp -a, an attribute that the target
// does not permit or support is left out. A lost ACL is an error, since the mode alone may grant more than the ACL did.
func (c *copier) copyXattrs(from, to Path) error {
	names, err := from.FS.Llistxattr(from.Name)
	if err != nil && !errors.Is(err, errors.KindNotSupported) {
		return err
	}
	if err := removeOtherACLs(to, names); err != nil {
		return err
	}
	// An ACL sets the mode, which may forbid further attributes.
	for _, acls := range []bool{false, true} {
		for _, name := range names {
			if strings.HasPrefix(name, aclPrefix) != acls || !acls && !c.Archive {
				continue
			}
			value, err := from.FS.Lgetxattr(from.Name, name)
			if err == nil {
				err = to.FS.Lsetxattr(to.Name, name, value, 0)
			}
			if err != nil && (acls || !isDenied(err) && !errors.Is(err, errors.KindNotSupported)) {
				return fmt.Errorf("keeping the attribute %s: %w", name, err)
			}
		}
	}
	return nil
}

// removeOtherACLs removes the ACLs of a copy whose names its source lacks. They come from the directory's default ACL,
// or from an overwritten file, and would admit users whom the source denies.
func removeOtherACLs(to Path, sourceNames []string) error {
	names, err := to.FS.Llistxattr(to.Name)
	if err != nil && !errors.Is(err, errors.KindNotSupported) {
		return err
	}
	for _, name := range names {
		if !strings.HasPrefix(name, aclPrefix) || slices.Contains(sourceNames, name) {
			continue
		}
		if err := to.FS.Lremovexattr(to.Name, name); err != nil {
			return fmt.Errorf("removing the attribute %s, which the source lacks: %w", name, err)
		}
	}
	return nil
}
