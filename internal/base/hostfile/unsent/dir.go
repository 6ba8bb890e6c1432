package unsent

import (
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
)

// Variable names the environment variable that replaces the default directory of bundles.
const Variable = "DFS_UNSENT_DIR"

const (
	suffix        = ".unsent"
	damagedSuffix = ".damaged"
	// copiedInfix and a cluster's id follow a bundle's name in that of an empty file: see Bundle.NoteCopy.
	copiedInfix = ".copied-to-"
	// redoneSuffix follows a bundle's name in that of an empty file: see Bundle.NoteRedone.
	redoneSuffix = ".redone"
)

// Entry is a bundle in its directory.
type Entry struct {
	Path string
	// IsDamaged says that a mount has rescued what it could read, and has set the bundle aside.
	IsDamaged bool
	// CopiedTo has the clusters, other than its own, that have got its files.
	CopiedTo []string
}

// List returns the bundles in some directories. It leaves out empty ones, which their writers may not have locked yet.
func List(dirs []string) (list []Entry) {
	for _, dir := range dirs {
		files, _ := os.ReadDir(dir) // it is missing until the first bundle
		for _, file := range files {
			name := file.Name()
			info, err := file.Info()
			if err != nil || info.Size() == 0 || !slices.Contains([]string{suffix, damagedSuffix}, filepath.Ext(name)) {
				continue
			}
			e := Entry{Path: filepath.Join(dir, name), IsDamaged: filepath.Ext(name) == damagedSuffix}
			for _, other := range files {
				if cluster, ok := strings.CutPrefix(other.Name(), name+copiedInfix); ok {
					e.CopiedTo = append(e.CopiedTo, cluster)
				}
			}
			list = append(list, e)
		}
	}
	return list
}

// Bundle is an open bundle.
type Bundle struct {
	Entry
	*Reader
	// IsRedone says that an earlier mount has called NoteRedone. Lock sets it.
	IsRedone bool

	file   *os.File
	secret []byte
}

// Open reads the header of a bundle. It refuses one that another user could have written, because a rescue believes the
// owners in it. secret may be nil; see Reader.IsLocked.
func (e Entry) Open(secret []byte) (*Bundle, error) {
	f, err := os.OpenFile(e.Path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	b := &Bundle{Entry: e, file: f, secret: secret}
	if err := b.readHeader(); err != nil {
		b.Close()
		return nil, err
	}
	return b, nil
}

func (b *Bundle) readHeader() error {
	info, err := b.file.Stat()
	if err != nil {
		return err
	}
	if int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() || info.Mode()&0o022 != 0 {
		return errors.New(errors.KindPermission, "another user owns it, or may write it")
	}
	if _, err := b.file.Seek(0, 0); err != nil {
		return err
	}
	b.Reader, err = NewReader(b.file, info.Size(), b.secret)
	return err
}

// Lock takes the bundle until Close. It fails if another process has it, or has removed it since Open.
func (b *Bundle) Lock() error {
	if err := syscall.Flock(int(b.file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return err
	}
	if _, err := os.Lstat(b.Path); err != nil { // names are never used again
		return err
	}
	_, err := os.Lstat(b.Path + redoneSuffix)
	b.IsRedone = err == nil
	return b.readHeader() // its writer may have added frames
}

// Close gives the bundle up.
func (b *Bundle) Close() { _ = b.file.Close() }

// Remove deletes a locked bundle.
func (b *Bundle) Remove() error {
	if err := os.Remove(b.Path); err != nil {
		return err
	}
	_ = os.Remove(b.Path + redoneSuffix) // these files are empty, and mean nothing without the bundle
	for _, cluster := range b.CopiedTo {
		_ = os.Remove(b.Path + copiedInfix + cluster)
	}
	return durable.SyncDir(filepath.Dir(b.Path))
}

// SetAside keeps a damaged bundle, under a name that no mount loads.
func (b *Bundle) SetAside() error { return os.Rename(b.Path, b.Path+damagedSuffix) }

// NoteCopy records that another cluster than its own has got the bundle's files.
func (b *Bundle) NoteCopy(cluster string) error {
	return os.WriteFile(b.Path+copiedInfix+url.PathEscape(cluster), nil, 0o600)
}

// NoteRedone records durably that the bundle's changes of permissions have reached its cluster.
func (b *Bundle) NoteRedone() error {
	if err := os.WriteFile(b.Path+redoneSuffix, nil, 0o600); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(b.Path))
}
