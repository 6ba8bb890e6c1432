package replay

import (
	"context"
	stderrors "errors"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"dfs/fs"
	"dfs/fuse/replay/helper"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/feed"
)

var (
	errUnscripted = stderrors.New("the kernel has sent a request that the replay did not expect")
	errInUse      = stderrors.New("the name is in use")
	errChanged    = stderrors.New("the file has changed during the replay")
)

// binding is what the helper finds at a name.
type binding struct {
	at     feed.Place
	node   uint64 // 0: nothing
	isGone bool   // the node has lost its last name
	// removed is the node that the replayed change unlinks from this name. Its entry may be dropped even while in use.
	removed uint64
	// subject, unless it is 0, is the file that the event is about. The LOOKUP is refused if another file has the name.
	subject uint64
	isSet   bool // the kernel has asked, so its entry has the timeout 0
}

func isReal(node uint64) bool { return node != 0 && !IsPhantom(node) }

// script says how the requests of one call are answered.
type script struct {
	op       helper.Op // the one change that may be confirmed; 0: none
	bindings []binding
	node     uint64 // what the call creates or touches

	hiddenDirs []uint64 // the directories whose entries the kernel has lost
	refusal    error    // why a request was refused
}

// Stage answers the helper's requests. The adapter gives each reply the timeout 0.
type Stage struct {
	files   Files
	kernel  Kernel
	nodes   *Nodes
	serving atomic.Int32

	mu     sync.Mutex // held during a request; the helper makes one at a time
	script *script
}

func (s *Stage) begin(next *script) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.script = next
}

func (s *Stage) end() { s.begin(nil) }

func (s *Stage) isServing() bool { return s.serving.Load() > 0 }

// serve runs the handler of a request.
func (s *Stage) serve(handle func() (fs.Attr, error)) (fs.Attr, error) {
	s.serving.Add(1)
	defer s.serving.Add(-1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.script == nil {
		return fs.Attr{}, errUnscripted
	}
	a, err := handle()
	if err != nil {
		s.script.refusal = err
	}
	return a, err
}

// Lookup answers a LOOKUP. The inode number 0 stands for a missing name. After an error the kernel must keep its entry.
func (s *Stage) Lookup(ctx context.Context, at feed.Place) (fs.Attr, error) {
	return s.serve(func() (a fs.Attr, err error) {
		i := slices.IndexFunc(s.script.bindings, func(b binding) bool { return b.at == at })
		if i < 0 {
			return a, errUnscripted
		}
		b := &s.script.bindings[i]
		live, err := s.find(ctx, at)
		if err == nil && b.node != 0 {
			a, err = s.attrOf(ctx, b.node, false)
		}
		if err == nil && live != b.node {
			err = s.checkPretence(*b, live, a)
		}
		if err != nil {
			return a, err
		}
		b.isSet = true
		s.nodes.Removed(at)
		if isReal(b.node) {
			s.kernel.Referenced(b.node)
			s.nodes.staged(at, b.node, a.Mode)
		}
		return a, nil
	})
}

// checkPretence refuses a binding that differs from the live node, if another task would notice.
func (s *Stage) checkPretence(b binding, live uint64, shown fs.Attr) error {
	// The kernel has one entry for a directory, and would move it here with its mounts and working directories.
	isRealDir := shown.Mode&syscall.S_IFMT == syscall.S_IFDIR && !IsPhantom(b.node)
	if isRealDir && !b.isGone && !s.nodes.isOnlyAt(b.node, b.at) {
		return errChanged
	}
	if isReplaced := b.subject != 0 && live != 0 && live != b.subject; isReplaced {
		return errChanged
	}
	if !s.mayHide(b, live) {
		return errInUse
	}
	if n, _ := s.nodes.get(live); n.isDir() && n.at == b.at && !slices.Contains(s.script.hiddenDirs, live) {
		s.script.hiddenDirs = append(s.script.hiddenDirs, live)
	}
	return nil
}

// mayHide reports whether the kernel may lose its entry at a name. The entry leads either to live, the node that has the
// name in the file system, or to a former node that another mount has moved away. Neither may be in use there.
func (s *Stage) mayHide(b binding, live uint64) bool {
	former := s.nodes.entryAt(b.at)
	if !slices.Contains([]uint64{live, b.node, b.removed}, former) && s.nodes.isInUse(b.at, former) {
		return false
	}
	n, isDescribed := s.nodes.get(live)
	isElsewhere := isDescribed && n.at != b.at && !n.hasOtherNames
	return isElsewhere || !s.nodes.isInUse(b.at, live)
}

func (s *Stage) find(ctx context.Context, at feed.Place) (uint64, error) {
	if IsPhantom(at.Dir) {
		return 0, nil
	}
	return s.files.Find(ctx, at)
}

// GetAttr answers a GETATTR.
func (s *Stage) GetAttr(ctx context.Context, node uint64) (fs.Attr, error) {
	return s.serve(func() (fs.Attr, error) { return s.attrOf(ctx, node, false) })
}

// GetXattr answers a GETXATTR, with nil if there is no such attribute. A real node has its true ACL, because the kernel
// caches that for all tasks.
func (s *Stage) GetXattr(ctx context.Context, node uint64, name string) (value []byte, err error) {
	_, err = s.serve(func() (_ fs.Attr, err error) {
		if !IsPhantom(node) {
			value, err = s.files.GetXattr(ctx, node, name)
		}
		if errors.Is(err, errors.KindNoAttr) || errors.Is(err, errors.KindStale) {
			err = nil
		}
		return fs.Attr{}, err
	})
	return value, err
}

// attrOf gives a removed inode one link. The kernel raises IN_DELETE_SELF for an inode without links, and that event must
// wait for the replay of the removal.
func (s *Stage) attrOf(ctx context.Context, id uint64, isSetAttr bool) (fs.Attr, error) {
	if IsPhantom(id) {
		return phantomAttr(id), nil
	}
	a, err := s.files.Stat(ctx, id, isSetAttr)
	n, _ := s.nodes.get(id)
	if errors.Is(err, errors.KindStale) && n.canBeStagedWhenGone() {
		return inventedAttr(id, n.fileType), nil
	} else if err != nil {
		return a, err
	}
	if a.Nlink == 0 && n.canBeStagedWhenGone() {
		a.Nlink = 1
	}
	return a, nil
}

func (n node) canBeStagedWhenGone() bool {
	return n.isDir() || n.fileType == syscall.S_IFREG && n.opens == 0
}

// Change confirms a request that would change names. It returns the attributes of what a creation has made.
//
// Each name must have been staged. An entry from the kernel's cache is a true one, which the kernel would now remove or move.
func (s *Stage) Change(op helper.Op, places ...feed.Place) (fs.Attr, error) {
	return s.serve(func() (fs.Attr, error) {
		isStaged := func(b binding, at feed.Place) bool { return b.at == at && b.isSet }
		if op != s.script.op || !slices.EqualFunc(s.script.bindings, places, isStaged) {
			return fs.Attr{}, errUnscripted
		}
		if op == helper.Rename {
			s.nodes.Renamed(places[0], places[1], false, false)
		} else {
			s.nodes.Removed(places[0])
		}
		return phantomAttr(s.script.node), nil
	})
}

// Touch confirms a request that would change a node. For Modify it returns the node's attributes.
func (s *Stage) Touch(ctx context.Context, op helper.Op, node uint64) (fs.Attr, error) {
	return s.serve(func() (fs.Attr, error) {
		switch {
		case op != s.script.op || node != s.script.node:
			return fs.Attr{}, errUnscripted
		case op != helper.Modify:
			return fs.Attr{}, nil
		}
		return s.attrOf(ctx, node, true)
	})
}
