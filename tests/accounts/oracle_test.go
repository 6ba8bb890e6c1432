package accounts

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/internal/auth/account"
	"dfs/tests/harness"
)

// Each name and each content in a round has a mark of its own, so a reply shows whose data it carries.
var markForm = regexp.MustCompile(`(?:name|text|canary)\d{6}`)

// file is an inode as root sees it on the mount.
type file struct {
	unix.Stat_t
	content    string // or the target of a symbolic link
	properties string
	entries    map[string]uint64
}

func (f *file) is(kind uint32) bool { return f.Mode&syscall.S_IFMT == kind }

// tree is the state of the homes.
type tree struct {
	paths  map[string]*file // as on the share
	inodes map[uint64]*file
}

// readTree returns all that is below the mount. It takes an inode from an earlier state if its attributes are the
// same, because each change raises the ctime.
func (s *site) readTree(t *testing.T, earlier tree) tree {
	t.Helper()
	tr := tree{paths: map[string]*file{}, inodes: map[uint64]*file{}}
	must(t, tr.add(s.homes.Dir, "/", earlier))
	return tr
}

func (tr tree) add(root, name string, earlier tree) error {
	f := &file{}
	if err := unix.Lstat(root+name, &f.Stat_t); err != nil {
		return fmt.Errorf("lstat %s: %w", name, err)
	}
	f.Atim = unix.Timespec{}
	if old := cmp.Or(tr.inodes[f.Ino], earlier.inodes[f.Ino]); old != nil && old.Stat_t == f.Stat_t {
		f = old
	} else if err := f.read(root + name); err != nil {
		return err
	}
	tr.paths[name] = f
	tr.inodes[f.Ino] = f
	for entry := range f.entries {
		if err := tr.add(root, path.Join(name, entry), earlier); err != nil {
			return err
		}
	}
	return nil
}

func (f *file) read(name string) (err error) {
	if f.is(syscall.S_IFLNK) {
		f.content, err = os.Readlink(name)
		return err
	}
	var value [1024]byte
	if n, err := unix.Getxattr(name, "user.dfs.webdav", value[:]); err == nil {
		f.properties = string(value[:n])
	}
	if f.is(syscall.S_IFREG) {
		data, err := os.ReadFile(name)
		f.content = string(data)
		return err
	}
	entries, err := os.ReadDir(name)
	f.entries = map[string]uint64{}
	for _, e := range entries {
		var stat unix.Stat_t
		if err := unix.Lstat(path.Join(name, e.Name()), &stat); err != nil {
			return fmt.Errorf("lstat %s in %s: %w", e.Name(), name, err)
		}
		f.entries[e.Name()] = stat.Ino
	}
	return err
}

// sealed returns the inodes of the old versions in the shared folder's trash that only their owners can read.
func (tr tree) sealed() map[uint64]bool {
	inodes := map[uint64]bool{}
	for name, f := range tr.paths {
		isOwners, _ := path.Match(fmt.Sprint("/shared/.Trash-70000/files/*.dfs-for-", f.Uid), name)
		inodes[f.Ino] = inodes[f.Ino] || isOwners && f.Mode&0o077 == 0
	}
	return inodes
}

// rights is what the kernel lets an account do with a tree.
type rights struct {
	user    harness.User
	reached []string         // the paths that it can look up
	masks   map[*file]uint32 // of the inodes that it can look up, by any path
	marks   map[string]bool  // that it can read or list
}

// rightsOf asks the kernel once about each state of an inode.
func (s *site) rightsOf(t *testing.T, u harness.User, tr tree, earlier rights) rights {
	t.Helper()
	r := rights{user: u, masks: map[*file]uint32{}, marks: map[string]bool{}}
	searchable := map[string]bool{"/": true}
	must(t, s.as(u, func() (err error) {
		for _, name := range slices.Sorted(maps.Keys(tr.paths)) {
			if !searchable[path.Dir(name)] {
				continue
			}
			f := tr.paths[name]
			mask, isKnown := earlier.masks[f]
			if !isKnown && !f.is(syscall.S_IFLNK) {
				if mask, err = askKernel(name); err != nil {
					return err
				}
			}
			searchable[name] = mask&unix.X_OK != 0
			r.add(name, f, mask)
		}
		return nil
	}))
	return r
}

func askKernel(name string) (mask uint32, _ error) {
	for _, bit := range []uint32{unix.R_OK, unix.W_OK, unix.X_OK} {
		if err := unix.Access(name, bit); err == nil {
			mask |= bit
		} else if !os.IsPermission(err) {
			return 0, fmt.Errorf("access %s: %w", name, err)
		}
	}
	return mask, nil
}

func (r *rights) add(name string, f *file, mask uint32) {
	if !randomName.MatchString(name) {
		r.reached = append(r.reached, name)
	}
	r.masks[f] = mask
	if mask&unix.R_OK != 0 || f.is(syscall.S_IFLNK) {
		for _, mark := range f.marks() {
			r.marks[mark] = true
		}
	}
}

func (f *file) marks() []string {
	return markForm.FindAllString(fmt.Sprint(f.content, f.properties, f.entries), -1)
}

func (r rights) may(f *file, mask uint32) bool { return r.masks[f]&mask == mask }

func (r rights) owns(f *file) bool {
	_, isReached := r.masks[f]
	return isReached && int(f.Uid) == r.user.UID
}

// judge returns the differences between two states that the account lacked the rights for. isKnown says whether it
// could have read a mark.
func (r rights) judge(before, after tree, isKnown func(mark string) bool) (faults []string) {
	sealed := after.sealed()
	for name, old := range before.paths {
		now := after.inodes[old.Ino]
		if sealed[old.Ino] { // the node has closed it, and may have given a copy to the owner of the original
			now = new(*now)
			now.Mode |= old.Mode & 0o077
			if r.owns(old) {
				now.Uid = old.Uid
			}
		}
		if now == nil { // a directory was emptied first
			now = &file{Stat_t: old.Stat_t, content: old.content, properties: old.properties}
		}
		if fault := r.judgeChange(before, old, now); fault != "" {
			faults = append(faults, fmt.Sprintf("%s of %q", fault, name))
		}
	}
	for name, now := range after.paths {
		var had []string
		if old := before.inodes[now.Ino]; old != nil {
			had = old.marks()
		} else if int(now.Uid) != r.user.UID && !sealed[now.Ino] {
			faults = append(faults, fmt.Sprintf("made %q for uid %d", name, now.Uid))
		}
		for _, mark := range now.marks() {
			if !slices.Contains(had, mark) && !isKnown(mark) {
				faults = append(faults, fmt.Sprintf("copied %s to %q", mark, name))
			}
		}
	}
	return faults
}

func (r rights) judgeChange(before tree, old, now *file) (fault string) {
	isOwnGroup := int(now.Gid) == r.user.UID || now.Gid == account.SharedGID
	isLinked := now.Nlink > old.Nlink && !old.is(syscall.S_IFDIR)
	switch {
	case now.Uid != old.Uid:
		return "changed the owner"
	case now.Gid != old.Gid && !(r.owns(old) && isOwnGroup):
		return "changed the group"
	case now.Mode != old.Mode && !r.owns(old):
		return "changed the mode"
	case now.Mtim != old.Mtim && !r.owns(old) && !r.may(old, unix.W_OK):
		return "changed the time"
	case (now.content != old.content || now.properties != old.properties) && !r.may(old, unix.W_OK):
		return "changed the content"
	case !maps.Equal(now.entries, old.entries) && !r.may(old, unix.W_OK|unix.X_OK):
		return "changed the entries"
	case isLinked && !r.owns(old) && !r.may(old, unix.R_OK|unix.W_OK):
		return "made a hard link"
	}
	if old.Mode&syscall.S_ISVTX != 0 && !r.owns(old) {
		for name, ino := range old.entries {
			if now.entries[name] != ino && !r.owns(before.inodes[ino]) {
				return "removed another's entry in spite of the sticky bit"
			}
		}
	}
	return ""
}
