package router

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/base/errors"
)

// place is a snapshot in one of the virtual directories. The kernel allows a directory only one parent, so the places
// of a snapshot cannot share node ids.
type place struct {
	dir  fs.Ino
	view blockstore.View
}

// snapshots gives each place that the mount meets a branch.
//
// A branch keeps its number until its snapshot is removed, its last handle is closed, and the kernel has forgotten its
// top. A dentry pins its parent, so the kernel then has no node of the branch, and no cached data under its number.
type snapshots struct {
	source   Views
	options  Options
	liveRoot fs.Ino

	mu       sync.RWMutex
	byNumber map[uint64]*branch
	byPlace  map[place]*branch // nil for a snapshot that lacks the mounted directory
	next     uint64            // the number to try first
	kernel   Knower
}

func (s *snapshots) init(source Views, o Options) {
	s.source, s.options, s.next = source, o, firstSnapshot
	s.byNumber, s.byPlace = map[uint64]*branch{}, map[place]*branch{}
}

func (s *snapshots) setKernel(k Knower) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kernel = k
}

func (s *snapshots) branch(number uint64) (*branch, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if b := s.byNumber[number]; b != nil {
		return b, nil
	}
	return nil, errors.New(errors.KindStale, "the snapshot was removed")
}

// list returns the cluster's snapshots, and frees the branches of removed ones that are no longer in use.
func (s *snapshots) list(ctx context.Context) ([]blockstore.Snapshot, error) {
	s.mu.RLock()
	older := slices.Collect(maps.Keys(s.byPlace)) // a branch that is made during the query may be missing from its result
	s.mu.RUnlock()
	list, err := s.source.Snapshots(ctx)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range older {
		if !slices.ContainsFunc(list, func(s blockstore.Snapshot) bool { return s.View == p.view }) {
			s.freeLocked(p)
		}
	}
	return list, nil
}

func (s *snapshots) freeLocked(p place) {
	if b := s.byPlace[p]; b != nil {
		if b.opens.Load() > 0 || s.kernel == nil || s.kernel.Knows(b.node(b.root)) {
			return
		}
		delete(s.byNumber, b.number)
	}
	delete(s.byPlace, p)
}

// open returns the branch of a snapshot. It returns nil if the snapshot has nothing to show to this mount.
func (s *snapshots) open(ctx context.Context, p place) (*branch, error) {
	s.mu.RLock()
	b, met := s.byPlace[p]
	s.mu.RUnlock()
	if met {
		return b, nil
	}
	files := s.source.At(p.view)
	root, err := s.rootIn(ctx, files)
	if err == nil {
		_, err = files.GetAttr(ctx, s.options.Owner, root) // the subtree of a confined client may be missing
	}
	if err != nil && !isAbsent(err) {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if b, met = s.byPlace[p]; !met && err == nil {
		if b, err = s.addLocked(files, root, p.dir); err != nil {
			return nil, err
		}
	}
	s.byPlace[p] = b
	return b, nil
}

// rootIn returns the inode that a snapshot shows at its top.
func (s *snapshots) rootIn(ctx context.Context, files fs.FileSystem) (fs.Ino, error) {
	if s.options.SameDirectory {
		return s.liveRoot, nil // inode numbers are never reused; a snapshot that lacks this one replies KindStale
	}
	return resolve(ctx, files, s.options)
}

// isAbsent reports whether err says that the mounted directory cannot be reached in a snapshot. That never changes.
func isAbsent(err error) bool {
	return slices.Contains([]errors.Kind{errors.KindNotExist, errors.KindNotDir, errors.KindAccess}, errors.KindOf(err))
}

// addLocked makes a branch. Numbers go round, so that a freed number rests for as long as possible.
func (s *snapshots) addLocked(files fs.FileSystem, root, parent fs.Ino) (*branch, error) {
	for range lastSnapshot - firstSnapshot + 1 {
		number := s.next
		if s.next++; s.next > lastSnapshot {
			s.next = firstSnapshot
		}
		// A reply that names the top may have been on its way to the kernel when the number was freed.
		if s.byNumber[number] == nil && (s.kernel == nil || !s.kernel.Knows(fs.Ino(number<<branchShift)|fs.RootIno)) {
			s.byNumber[number] = &branch{files: files, number: number, prefix: fs.Ino(number << branchShift),
				root: root, parent: parent, opens: new(atomic.Int64)}
			return s.byNumber[number], nil
		}
	}
	return nil, errors.New(errors.KindTooManyFiles, "programs still use %d snapshots of this mount, the limit", len(s.byNumber))
}
