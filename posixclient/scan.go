package posixclient

import (
	"slices"
	"syscall"

	"dfs/internal/base/errors"
	"dfs/internal/base/oflag"
	"dfs/internal/client/fileconn"
	"dfs/internal/vocab/withheld"
	"dfs/internal/wire/filepb"
)

// entriesPerLookup is about how many entries a listing with attributes gives for the cost of one lookup.
const entriesPerLookup = 8

// For dfs's own packages: Scan passes a directory's matching entries and its subdirectories to use, a page at a time and
// in the directory's order. A page may be empty. The node reads no inodes for a page without a match. Scan reports
// entries only if the path still leads to the directory, and the client may both read and search it.
func (c *Client) Scan(scan fileconn.Scan, use func(dir *File, page []fileconn.Found) error) error {
	dir, err := c.openToScan(scan)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	s := scanner{Scan: scan, dir: dir}
	for !dir.ended {
		page, err := s.next()
		if err != nil {
			return pathError("readdir", scan.Path, err)
		}
		if err := use(dir, page); err != nil {
			return err
		}
	}
	return nil
}

// openToScan avoids lookups if it can, because they make the node prefetch the inodes around the directory's.
func (c *Client) openToScan(scan fileconn.Scan) (*File, error) {
	const flags = syscall.O_RDONLY | oflag.Directory
	if scan.Dir != (fileconn.DirID{}) && checkPath(scan.Path) == nil {
		attr := &filepb.Attr{Ino: scan.Dir.Ino, Mode: syscall.S_IFDIR}
		if dir, err := c.at(scan.Dir.View).openFound(scan.Path, attr, flags); !errors.Is(err, errors.KindStale) {
			return dir, pathError("open", scan.Path, err)
		}
	}
	return c.Open(scan.Path, flags, 0)
}

// scanner is one call of Scan.
type scanner struct {
	fileconn.Scan
	dir       *File
	isChecked bool // see check
}

func (s *scanner) next() (page []fileconn.Found, _ error) {
	if s.dir.c.view == virtualView {
		return s.listVirtual()
	}
	entries, err := s.list()
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		name, attr := string(e.GetName()), attrOf(e)
		if e.GetAttr() == nil && s.Matches(name) {
			if attr, err = s.dir.c.lookup(s.dir.open.Ino(), name); errors.Is(err, errors.KindNotExist) {
				continue
			} else if err != nil {
				return nil, err
			}
		}
		page = append(page, s.found(name, node{attr, s.dir.c}))
	}
	return page, nil
}

func (s *scanner) found(name string, n node) fileconn.Found {
	found := fileconn.Found{Name: name}
	if s.Matches(name) {
		found.Info = n.info(name)
	}
	if isDir(n.Attr) {
		found.Dir = fileconn.DirID{View: n.c.view, Ino: n.GetIno()}
	}
	return found
}

func (s *scanner) listVirtual() (page []fileconn.Found, _ error) {
	s.dir.ended = true
	entries, err := s.dir.c.virtualEntries(s.dir.open.Ino(), 0, "")
	for _, e := range entries {
		page = append(page, s.found(e.name, e.node))
	}
	return page, err
}

// list returns the next page's matches and subdirectories. They have attributes only if many names match.
func (s *scanner) list() ([]*filepb.DirEntry, error) {
	reply, err := s.dir.readDirSome(s.PageEntries, false)
	if err != nil {
		return nil, err
	}
	selected, matches := s.filter(reply)
	if matches > 1+len(reply.GetEntries())/entriesPerLookup {
		if reply, err = s.dir.readDirSome(s.PageEntries, true); err != nil {
			return nil, err
		}
		selected, _ = s.filter(reply)
	}
	all := reply.GetEntries()
	s.dir.ended = reply.GetEnd() || len(all) == 0
	if len(all) > 0 {
		s.dir.cookie = all[len(all)-1].GetCookie()
	}
	// A caller that names a directory by its path learns of a refusal even if nothing matches.
	isOwedRefusal := s.Dir == fileconn.DirID{} && slices.ContainsFunc(all, isChild)
	if len(selected) > 0 || isOwedRefusal {
		err = s.check()
	}
	return selected, err
}

func isChild(e *filepb.DirEntry) bool {
	return string(e.GetName()) != "." && string(e.GetName()) != ".."
}

func (s *scanner) filter(reply *filepb.ReadDirResponse) (selected []*filepb.DirEntry, matches int) {
	for _, e := range reply.GetEntries() {
		switch {
		case !isChild(e), e.GetIno() == withheld.Ino:
		case s.Matches(string(e.GetName())):
			matches++
			selected = append(selected, e)
		case e.GetType() == syscall.S_IFDIR:
			selected = append(selected, e)
		}
	}
	return selected, matches
}

// check makes up for the lookups that the scan has saved, before an entry is reported. The directory may have been
// moved since it was found, or one above it closed. And a listing without attributes needs no permission to search.
func (s *scanner) check() error {
	if s.isChecked {
		return s.dir.checkInside()
	}
	s.isChecked = true
	return s.dir.c.withNode(s.Path, true, func(n node) error {
		if n.c.view != s.dir.c.view || n.GetIno() != s.dir.open.Ino() {
			return errors.Of(errors.KindNotExist)
		}
		_, err := n.c.lookup(n.GetIno(), ".")
		return err
	})
}
