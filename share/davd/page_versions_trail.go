package davd

import (
	"errors"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"dfs/posixclient"
)

// trailStepsMax is the depth of the longest path.
const trailStepsMax = 2048

// trail follows a folder back through the snapshots, in which it may have other names and other parents. Inode numbers
// identify it, because they are never reused. The result is a path, so the nodes check the user's permissions in that
// snapshot as for any request.
type trail struct {
	*exchange
	steps []step // from the root down, as in the last snapshot
}

// step is a directory on the way to a folder.
type step struct {
	name string
	ino  uint64 // 0 if the live tree has no such directory
}

func pathOfSteps(root string, steps []step) string {
	for _, s := range steps {
		root = path.Join(root, s.name)
	}
	return root
}

func trailTo(x *exchange, folder string) (*trail, error) {
	t := &trail{exchange: x}
	for name := range strings.FieldsFuncSeq(folder, func(r rune) bool { return r == '/' }) {
		next := step{name: name}
		stat, err := x.statIfExists(path.Join(pathOfSteps("/", t.steps), name))
		if err != nil {
			return nil, err
		}
		if stat != nil && stat.IsDir() && inode(stat) == liveInode(stat) {
			next.ino = inode(stat)
		}
		t.steps = append(t.steps, next)
	}
	return t, nil
}

// pathIn returns the folder's path in a snapshot. Below the deepest of its directories that the snapshot has, names
// count. So a folder that was deleted and made again leads to its predecessor.
func (t *trail) pathIn(snapshot string) (string, error) {
	for depth := len(t.steps); depth > 0; depth-- {
		found, err := t.locate(snapshot, t.steps[:depth])
		if err == nil {
			t.steps = slices.Concat(found, t.steps[depth:])
			break
		}
		if unlessHidden(err) != nil && !errors.Is(err, syscall.ESTALE) {
			return "", err
		}
	}
	return pathOfSteps(snapshot, t.steps), nil
}

// locate returns the steps that lead, in a snapshot, to the same directory as known.
func (t *trail) locate(snapshot string, known []step) ([]step, error) {
	ino := known[len(known)-1].ino
	if ino == 0 {
		return nil, syscall.ENOENT
	}
	if stat, err := t.Files.Stat(pathOfSteps(snapshot, known)); err == nil && liveInode(stat) == ino {
		return known, nil
	}
	steps, err := t.ascend(snapshot, ino)
	if err != nil {
		return nil, err
	}
	for i := range steps {
		if steps[i].name, err = t.nameOf(steps[i].ino, pathOfSteps(snapshot, steps[:i])); err != nil {
			return nil, err
		}
	}
	return steps, nil
}

// ascend returns the steps to a directory in a snapshot, without their names.
func (t *trail) ascend(snapshot string, ino uint64) (steps []step, _ error) {
	root, err := t.Files.Open(snapshot, os.O_RDONLY|posixclient.OpenDirectory, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }()
	for ino != root.Ino() {
		if len(steps) == trailStepsMax {
			return nil, syscall.ELOOP
		}
		steps = append(steps, step{ino: ino})
		parent, err := root.ParentOf(ino)
		if err != nil {
			return nil, err
		}
		ino = parent.GetIno()
	}
	slices.Reverse(steps)
	return steps, nil
}

// nameOf returns the name of a directory in its parent. It lists the parent only if that name has changed.
func (t *trail) nameOf(ino uint64, parent string) (name string, _ error) {
	if i := slices.IndexFunc(t.steps, func(s step) bool { return s.ino == ino }); i >= 0 {
		if stat, err := t.Files.Lstat(path.Join(parent, t.steps[i].name)); err == nil && liveInode(stat) == ino {
			return t.steps[i].name, nil
		}
	}
	err := t.eachEntry(parent, func(entry os.FileInfo) error {
		if liveInode(entry) == ino {
			name = entry.Name()
		}
		return t.http.Context().Err()
	})
	if err == nil && name == "" {
		return "", syscall.ENOENT
	}
	return name, err
}
