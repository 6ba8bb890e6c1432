package copytree

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

// hookedFS is the local file system with a hook before each open.
type hookedFS struct {
	localFS
	beforeOpen func(name string) error
}

func (h *hookedFS) withDir(string) FS { return h }

func (h *hookedFS) open(name string, flags int, perm os.FileMode) (file, error) {
	if err := h.beforeOpen(name); err != nil {
		return nil, err
	}
	return h.localFS.open(name, flags, perm)
}

func (h *hookedFS) CreateFile(name string, data []byte, perm os.FileMode) error {
	if err := h.beforeOpen(name); err != nil {
		return err
	}
	return h.localFS.CreateFile(name, data, perm)
}

var must = expect.NoError

// numberedTree makes files 000, 001, … with five in each directory. Each file holds its name.
func numberedTree(t *testing.T, files int) string {
	t.Helper()
	root := t.TempDir()
	for i := range files {
		dir, name := filepath.Join(root, fmt.Sprintf("d%02d", i/5)), fmt.Sprintf("%03d", i)
		must(t, os.MkdirAll(dir, 0o755))
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(name), 0o644))
	}
	return root
}

func copyHooked(t *testing.T, source, target string, beforeOpen func(name string) error) (messages string, err error) {
	var out strings.Builder
	to := Path{&hookedFS{beforeOpen: beforeOpen}, target}
	err = Copy(t.Context(), []Path{{Local(), source}}, to, Options{Archive: true, Messages: &out})
	return out.String(), err
}

// The first file fails only after a file of a later directory has failed.
func TestConcurrentCopiesReportInOrder(t *testing.T) {
	source, target := numberedTree(t, 100), filepath.Join(t.TempDir(), "copy")
	modified := time.Unix(1e9, 0)
	must(t, os.Chtimes(filepath.Join(source, "d19"), modified, modified))
	laterFailed, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	messages, err := copyHooked(t, source, target, func(name string) error {
		switch filepath.Base(name) {
		case "000":
			<-laterFailed.Done()
			return fmt.Errorf("first: %w", laterFailed.Err())
		case "040":
			cancel()
			return fmt.Errorf("second: %w", syscall.ENOSPC)
		}
		return nil
	})
	if want := "dfs: first: context canceled\ndfs: second: no space left on device\n"; messages != want {
		t.Errorf("messages are %q, want %q", messages, want)
	}
	if err == nil || !strings.HasPrefix(err.Error(), "2 files or directories") {
		t.Errorf("the result is %v", err)
	}
	data, err := os.ReadFile(filepath.Join(target, "d19/099"))
	must(t, err)
	info, err := os.Stat(filepath.Join(target, "d19"))
	must(t, err)
	if string(data) != "099" || !info.ModTime().Equal(modified) {
		t.Errorf("the last file holds %q, and its directory has the time %v", data, info.ModTime())
	}
}

func TestUnreachableClusterStopsTheCopy(t *testing.T) {
	var opens atomic.Int64
	messages, err := copyHooked(t, numberedTree(t, 200), filepath.Join(t.TempDir(), "copy"), func(name string) error {
		opens.Add(1)
		return errors.New(errors.KindUnavailable, "no node for %s", filepath.Base(name))
	})
	if err == nil || err.Error() != "no node for 000" || messages != "" {
		t.Errorf("the result is %v, with the messages %q", err, messages)
	}
	if opens.Load() > stepsMax {
		t.Errorf("%d files were started, want at most %d", opens.Load(), stepsMax)
	}
}

func TestTargetCreatedMeanwhileIsReplaced(t *testing.T) {
	target := filepath.Join(t.TempDir(), "copy")
	_, err := copyHooked(t, numberedTree(t, 1), target, func(name string) error {
		return os.WriteFile(name, []byte("from another program"), 0o644)
	})
	must(t, err)
	if data, _ := os.ReadFile(filepath.Join(target, "d00/000")); string(data) != "000" {
		t.Errorf("the copy holds %q", data)
	}
}

func TestFileLongerThanItsSize(t *testing.T) {
	source, target := numberedTree(t, 1), filepath.Join(t.TempDir(), "copy")
	grown := strings.Repeat("grown", spareBytes)
	from := &hookedFS{beforeOpen: func(name string) error { return os.WriteFile(name, []byte(grown), 0o644) }}
	must(t, Copy(t.Context(), []Path{{from, source}}, Path{Local(), target}, Options{Recursive: true, Messages: os.Stderr}))
	if data, _ := os.ReadFile(filepath.Join(target, "d00/000")); string(data) != grown {
		t.Errorf("the copy has %d bytes of %d", len(data), len(grown))
	}
}
