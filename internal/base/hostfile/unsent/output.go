package unsent

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"dfs/internal/base/hostfile/durable"
)

// draftSuffix follows the name of a bundle until Output.Publish.
const draftSuffix = ".draft"

// Output is a bundle that this process has made, and holds until Close. The zero value stands for none, and allows
// Remove and Close.
type Output struct {
	Path string
	file *os.File
}

// Create makes and locks an empty bundle, which only this user can read.
func Create(dir string) (Output, error) { return create(dir, suffix) }

// CreateDraft is Create for a bundle that counts only after Publish.
func CreateDraft(dir string) (Output, error) { return create(dir, suffix+draftSuffix) }

func create(dir, ending string) (Output, error) {
	const parentMode = 0o755 // a node's user must reach its own directory there
	if err := cmp.Or(os.MkdirAll(filepath.Dir(dir), parentMode), os.MkdirAll(dir, 0o700)); err != nil {
		return Output{}, err
	}
	f, err := os.CreateTemp(dir, time.Now().UTC().Format("20060102-150405-*")+ending)
	if err != nil {
		return Output{}, err
	}
	_ = syscall.Flock(int(f.Fd()), syscall.LOCK_EX) // a disk without locks still keeps the data
	return Output{Path: f.Name(), file: f}, nil
}

// Write implements io.Writer.
func (o Output) Write(b []byte) (int, error) { return o.file.Write(b) }

// Sync makes the bundle durable, with its name and the directories that Create may have made.
func (o Output) Sync() error {
	dir := filepath.Dir(o.Path)
	err := cmp.Or(o.file.Sync(), durable.SyncDir(dir))
	for dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		_ = durable.SyncDir(dir) // one that this user cannot open is not new
	}
	return err
}

// Publish turns a durable draft into a durable bundle.
func (o *Output) Publish() error {
	path := strings.TrimSuffix(o.Path, draftSuffix)
	if err := os.Rename(o.Path, path); err != nil {
		return err
	}
	o.Path = path
	return durable.SyncDir(filepath.Dir(path))
}

// Room returns the bytes that this user may still write to the bundle's disk, and those that the bundle takes. Both are
// 0 if they are not known.
func (o Output) Room() (free, size int64) {
	var disk syscall.Statfs_t
	info, err := o.file.Stat()
	if err != nil || syscall.Fstatfs(int(o.file.Fd()), &disk) != nil {
		return 0, 0
	}
	return int64(disk.Bavail * uint64(disk.Bsize)), info.Size()
}

// Remove deletes the bundle. Its space is free after Close.
func (o Output) Remove() error {
	if o.file == nil {
		return nil
	}
	if err := os.Remove(o.Path); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(o.Path))
}

// Close gives the bundle up.
func (o Output) Close() {
	if o.file != nil {
		_ = o.file.Close() // Sync has reported the errors
	}
}

// RemoveDrafts deletes the drafts of killed writers. It leaves empty ones, which their writers may not have locked yet.
func RemoveDrafts(dirs []string) {
	for _, dir := range dirs {
		files, _ := os.ReadDir(dir) // it is missing until the first bundle
		for _, file := range files {
			info, err := file.Info()
			if err == nil && info.Size() > 0 && strings.HasSuffix(file.Name(), suffix+draftSuffix) {
				removeUnlocked(filepath.Join(dir, file.Name()))
			}
		}
	}
}

func removeUnlocked(path string) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return
	}
	defer f.Close()
	if syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
		_ = os.Remove(path) // the next look tries again
	}
}
