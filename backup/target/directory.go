package target

import (
	"cmp"
	"context"
	stderrors "errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
)

// directory keeps its top open, so that nothing is written below the mount point of a disk that has gone away.
type directory struct {
	top  *os.Root
	link *link
}

func openDirectory(dir string, create bool, l *link) (Target, error) {
	if create {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
		_ = durable.SyncDir(filepath.Join(dir, "..")) // the parent need not be readable
	}
	top, err := os.OpenRoot(dir)
	return &directory{top, l}, err
}

func (d *directory) Put(ctx context.Context, name string, data []byte) error {
	if err := d.makeDir(path.Dir(name)); err != nil {
		return err
	}
	temporary := temporaryName(name)
	f, err := d.top.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	d.giveToOwner(f)
	if _, err = d.link.write(ctx, f, data); err == nil {
		err = f.Sync()
	}
	evict(f)
	if err = cmp.Or(err, f.Close()); err == nil {
		err = d.top.Rename(temporary, name)
	}
	if err != nil {
		_ = d.top.Remove(temporary) // or a later run removes it
		return err
	}
	return d.sync(path.Dir(name))
}

// giveToOwner keeps what root writes readable for the owner of the directory, such as the node that runs a job there.
func (d *directory) giveToOwner(f *os.File) {
	if info, err := d.top.Stat("."); err == nil && os.Geteuid() == 0 {
		if top := info.Sys().(*syscall.Stat_t); top.Uid != 0 {
			_ = f.Chown(int(top.Uid), int(top.Gid)) // exFAT has no owners
		}
	}
}

// evict takes a file out of the page cache, which would hide damage on the disk from a later read.
func evict(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }

func (d *directory) makeDir(dir string) error {
	if _, err := d.top.Stat(dir); err == nil || dir == "." {
		return err
	}
	if err := d.makeDir(path.Dir(dir)); err != nil {
		return err
	}
	if err := d.top.Mkdir(dir, 0o700); err != nil && !stderrors.Is(err, fs.ErrExist) {
		return err
	}
	if f, err := d.top.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0); err == nil {
		d.giveToOwner(f)
		_ = f.Close() // only read
	}
	return d.sync(path.Dir(dir))
}

func (d *directory) sync(dir string) error {
	f, err := d.top.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Sync(); !stderrors.Is(err, syscall.EINVAL) && !stderrors.Is(err, stderrors.ErrUnsupported) {
		return err
	}
	return nil // some network file systems cannot sync a directory
}

func (d *directory) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data, err := d.read(name, offset, length)
	for _, damage := range []error{syscall.EIO, syscall.EBADMSG, syscall.EUCLEAN, io.EOF} {
		if stderrors.Is(err, damage) {
			return nil, errors.New(errors.KindCorrupt, "%s cannot be read: %w", name, err)
		}
	}
	return data, cmp.Or(err, d.link.pay(ctx, len(data)))
}

func (d *directory) read(name string, offset, length int64) ([]byte, error) {
	f, err := d.top.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	data := make([]byte, max(0, min(length, info.Size()-offset)))
	if int64(len(data)) == info.Size() {
		evict(f)
	}
	_, err = f.ReadAt(data, offset)
	return data, err
}

func (d *directory) List(_ context.Context, dir string) ([]Object, error) {
	f, err := d.top.Open(dir)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	infos, err := f.Readdir(0)
	return objectsOf(dir, infos), err
}

func objectsOf(dir string, infos []fs.FileInfo) []Object {
	list := make([]Object, len(infos))
	for i, info := range infos {
		list[i] = Object{path.Join(dir, info.Name()), info.IsDir(), info.Size(), info.ModTime()}
	}
	return list
}

func (d *directory) Delete(_ context.Context, name string) error {
	if err := d.top.Remove(name); err != nil {
		return err
	}
	return d.sync(path.Dir(name))
}

func (d *directory) Close() { _ = d.top.Close() }
