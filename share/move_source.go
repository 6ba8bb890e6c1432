package share

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"dfs/posixclient"
)

// movedNamesMax bounds the memory of a move that copies.
const movedNamesMax = 250_000

// sourceFile is a file or a tree as it was before a move copied it.
type sourceFile struct {
	name    string
	state   fileState
	entries []*sourceFile
}

// fileState differs after any change of a file or of a directory's entries, because each change raises the ctime.
type fileState struct {
	ino                    uint64
	mode                   os.FileMode
	size                   int64
	mtimeNanos, ctimeNanos int64
}

func stateOf(dir *posixclient.Client, name string) (fileState, error) {
	info, err := dir.Lstat(name)
	if err != nil {
		return fileState{}, err
	}
	stat, _ := posixclient.StatOf(info)
	return fileState{ino: stat.Ino, mode: info.Mode(), size: info.Size(),
		mtimeNanos: info.ModTime().UnixNano(), ctimeNanos: stat.Ctime.UnixNano()}, nil
}

func (f *sourceFile) errChanged() error {
	return fmt.Errorf("%q was changed meanwhile: %w", f.name, syscall.EBUSY)
}

type sourceScanner struct{ names int }

// scan records a name and all below it. It refuses a directory that could not be emptied.
func (s *sourceScanner) scan(parent *posixclient.Client, name string) (*sourceFile, error) {
	state, err := stateOf(parent, name)
	if err != nil {
		return nil, err
	}
	f := &sourceFile{name: name, state: state}
	if !state.mode.IsDir() {
		return f, nil
	}
	dir, err := parent.WithRoot(name)
	if err != nil {
		return nil, err
	}
	entries, err := parent.ReadDir(name)
	if err != nil || len(entries) == 0 {
		return f, err
	}
	s.names += len(entries)
	if s.names > movedNamesMax {
		return nil, fmt.Errorf("it has more than %d names; move it in parts: %w", movedNamesMax, syscall.EXDEV)
	}
	if err := parent.Access(name, unix.W_OK); err != nil {
		return nil, err
	}
	for _, e := range entries {
		entry, err := s.scan(dir, e.Name())
		if err != nil {
			return nil, err
		}
		f.entries = append(f.entries, entry)
	}
	return f, nil
}

// verify fails if anything has changed since the scan.
func (f *sourceFile) verify(parent *posixclient.Client) error {
	switch now, err := stateOf(parent, f.name); {
	case err != nil:
		return err
	case now != f.state:
		return f.errChanged()
	}
	return f.visitEntries(parent, func(dir *posixclient.Client, entry *sourceFile) error { return entry.verify(dir) })
}

// verifyCopy fails if a name is missing from the copy. The share's clients see the temporary directory, and one that
// mirrors a tree deletes the files that it does not know.
func (f *sourceFile) verifyCopy(parent *posixclient.Client) error {
	switch _, err := parent.Lstat(f.name); {
	case errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("the copy of %q was removed meanwhile: %w", f.name, syscall.EBUSY)
	case err != nil:
		return err
	}
	return f.visitEntries(parent, func(dir *posixclient.Client, entry *sourceFile) error { return entry.verifyCopy(dir) })
}

// visitEntries follows no symbolic link. It goes on after an entry that is changed or protected.
func (f *sourceFile) visitEntries(parent *posixclient.Client, visit func(*posixclient.Client, *sourceFile) error) error {
	if len(f.entries) == 0 {
		return nil
	}
	dir, err := parent.WithRoot(f.name)
	if err != nil {
		return err
	}
	var first error
	for _, entry := range f.entries {
		err := visit(dir, entry)
		if err != nil && !concernsOneFile(err) {
			return err
		}
		first = cmp.Or(first, err)
	}
	return first
}

func concernsOneFile(err error) bool {
	return errors.Is(err, syscall.EBUSY) || errors.Is(err, syscall.ENOTEMPTY) || errors.Is(err, os.ErrPermission)
}

type sourceRemover struct {
	unlinked map[uint64]bool // the inodes whose ctime the removal of another hard link has raised
}

// remove removes the files that are unchanged, and the directories that are empty then.
func (r sourceRemover) remove(parent *posixclient.Client, f *sourceFile) error {
	now, err := stateOf(parent, f.name)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if now.mode.IsDir() && now.ino == f.state.ino {
		if err := f.visitEntries(parent, r.remove); err != nil {
			return err
		}
		return parent.Rmdir(f.name)
	}
	if r.unlinked[now.ino] {
		now.ctimeNanos = f.state.ctimeNanos
	}
	if now != f.state {
		return f.errChanged()
	}
	r.unlinked[now.ino] = true
	return parent.Unlink(f.name)
}
