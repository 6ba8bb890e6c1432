package chain

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/jsonfile"
)

const (
	completeSuffix = ".dfsb"
	partialSuffix  = ".partial"

	idFile    = "directory.json"
	idMagic   = "dfs-backup-directory"
	idVersion = 1
)

// Entry is one backup in a directory.
type Entry struct {
	Number int
	Path   string
	Size   int64          // bytes
	Header archive.Header // zero if it cannot be read
	Base   *Entry         // nil if the backup is full or its base is missing
	// Err says why the backup cannot be restored, as far as the headers and indexes of its chain show.
	Err error
	// Incomplete says that the backup, or one that it needs, has zeros in place of lost data.
	Incomplete bool
	Verdict    backup.Verdict
	// Damaged says that a verification has found damage in the backup, or in one that it needs. Unlike Err, it
	// keeps nobody from extracting the rest.
	Damaged bool
}

// Chain returns the backups that restore e, the full one first.
func (e *Entry) Chain() ([]*Entry, error) {
	if e.Err != nil {
		return nil, e.Err
	}
	var chain []*Entry
	for link := e; link != nil; link = link.Base {
		chain = append(chain, link)
	}
	slices.Reverse(chain)
	return chain, nil
}

// Listing is the content of a backup directory.
type Listing struct {
	Dir     string
	Entries []*Entry // complete backups, oldest first
	Partial []*Entry // unfinished ones, without Base and Err
}

// List reads the headers and indexes of the backups in dir. A regular file counts as a directory with one backup.
func List(dir string) (*Listing, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return nil, err
	}
	l := &Listing{Dir: dir}
	if !info.IsDir() {
		l.add(1, dir)
		return l, nil
	}
	names, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, number := range numbered(names, completeSuffix) {
		l.add(number, fileOf(dir, number, completeSuffix))
	}
	for _, number := range numbered(names, partialSuffix) {
		e := &Entry{Number: number, Path: fileOf(dir, number, partialSuffix)}
		_ = e.inspect() // an unfinished file may end anywhere
		l.Partial = append(l.Partial, e)
	}
	return l, nil
}

func fileOf(dir string, number int, suffix string) string {
	return filepath.Join(dir, fmt.Sprintf("%06d%s", number, suffix))
}

// numbered returns, ascending, the numbers of the names that fileOf makes.
func numbered(names []os.DirEntry, suffix string) (numbers []int) {
	for _, name := range names {
		n, err := strconv.ParseUint(strings.TrimSuffix(name.Name(), suffix), 10, 30)
		if err == nil && fileOf("", int(n), suffix) == name.Name() {
			numbers = append(numbers, int(n))
		}
	}
	slices.Sort(numbers)
	return numbers
}

func (l *Listing) add(number int, path string) {
	e := &Entry{Number: number, Path: path}
	if err := e.inspect(); err != nil {
		e.Err = inFile(path, err)
	}
	if !e.Header.Full() {
		e.Base = l.baseOf(e.Header)
		e.Err = cmp.Or(e.Err, e.chainErr())
	}
	e.Incomplete = IsMarked(path) || e.Base != nil && e.Base.Incomplete
	e.Damaged = markDamaged.isOn(path) || e.Base != nil && e.Base.Damaged
	e.Verdict = verdictOf(path)
	l.Entries = append(l.Entries, e)
}

func (e *Entry) inspect() error {
	f, size, err := openRegular(e.Path)
	if err != nil {
		return err
	}
	defer f.Close()
	e.Size = size
	file, err := archive.OpenFile(f, size)
	if file != nil {
		e.Header = file.Header
	}
	return err
}

func openRegular(path string) (f *os.File, size int64, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, 0, err
	}
	if !info.Mode().IsRegular() {
		return nil, 0, errors.New(errors.KindInvalid, "this needs a backup directory or a regular file")
	}
	f, err = os.Open(path)
	return f, info.Size(), err
}

// baseOf returns the newest backup that h follows, preferring one that can be restored.
func (l *Listing) baseOf(h archive.Header) (base *Entry) {
	for _, e := range l.Entries {
		if h.Follows(e.Header) && (base == nil || base.Err != nil || e.Err == nil) {
			base = e
		}
	}
	return base
}

func (e *Entry) chainErr() error {
	switch {
	case e.Base == nil:
		return inFile(e.Path, missingBase(e.Header))
	case e.Base.Err != nil:
		return errors.New(errors.KindOf(e.Base.Err), "%s needs %s, which cannot be restored", e.Path, e.Base.Path)
	}
	return nil
}

func missingBase(h archive.Header) error {
	return errors.New(errors.KindNotExist, "a link of the chain is missing: the backup of snapshot %q is incremental, "+
		"and needs the backup of the snapshot taken at %s", h.Name, h.Base.Time().Format(time.RFC3339))
}

func inFile(path string, err error) error {
	return errors.New(errors.KindOf(err), "%s: %w", path, err)
}

// Find returns the backup with the given number, or else the newest one of the snapshot with that name. An empty at
// means the newest backup.
func (l *Listing) Find(at string) (*Entry, error) {
	if len(l.Entries) == 0 {
		return nil, errors.New(errors.KindNotExist, "%s holds no complete backup", l.Dir)
	}
	number, notNumber := strconv.Atoi(at)
	var named *Entry
	for _, e := range l.Entries {
		if notNumber == nil && e.Number == number {
			return e, nil
		}
		if at == "" || e.Header.Name == at {
			named = e
		}
	}
	if named == nil {
		return nil, errors.New(errors.KindNotExist,
			"%s has no backup %q; give a number or a snapshot name that dfs backup ls shows", l.Dir, at)
	}
	return named, nil
}

// ID returns the id in the names of the directory's snapshots, or "" if it cannot be read. No backup depends on it.
func (l *Listing) ID() string {
	var stored struct {
		ID string `json:"id"`
	}
	b, err := os.ReadFile(filepath.Join(l.Dir, idFile))
	if err != nil || jsonfile.Decode(b, idMagic, idVersion, &stored) != nil {
		return ""
	}
	return stored.ID
}
