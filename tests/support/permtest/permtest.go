// Package permtest sets up permissions for tests, in ways that work for root and for other users alike.
package permtest

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/fs/layout"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

// ACLFor returns an ACL that grants everything to the owner and to one more user.
func ACLFor(uid uint32) []byte {
	return layout.ACL{
		{Tag: layout.ACLUserObj, Perm: 7}, {Tag: layout.ACLUser, ID: uid, Perm: 7}, {Tag: layout.ACLGroupObj},
		{Tag: layout.ACLMask, Perm: 7}, {Tag: layout.ACLOther},
	}.Encode()
}

// DirWithDefaultACL returns a new directory whose entries inherit an ACL.
func DirWithDefaultACL(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	err := unix.Setxattr(dir, layout.XattrACLDefault, ACLFor(1234), 0)
	if errors.Is(err, unix.EOPNOTSUPP) {
		machine.LeaveOut(t, "needs a temporary directory with ACLs")
	}
	expect.NoError(t, err)
	return dir
}

// ExpectNoACL fails unless the file exists, and has neither kind of ACL.
func ExpectNoACL(t *testing.T, path string) {
	t.Helper()
	for _, name := range []string{layout.XattrACLAccess, layout.XattrACLDefault} {
		if _, err := unix.Getxattr(path, name, nil); !errors.Is(err, unix.ENODATA) {
			t.Errorf("reading %s of %s: %v, want ENODATA", name, path, err)
		}
	}
}

// BelowClosedDir returns a directory that lies two levels below one that Unprivileged may not enter.
func BelowClosedDir(t *testing.T) (dir, closed string) {
	t.Helper()
	closed = filepath.Join(expect.Value(filepath.EvalSymlinks(t.TempDir())), "anna's media")
	dir = filepath.Join(closed, "disk", "dfs")
	expect.NoError(t, os.MkdirAll(dir, 0o700))
	expect.NoError(t, os.Chmod(closed, 0o600))
	t.Cleanup(func() { expect.NoError(t, os.Chmod(closed, 0o700)) })
	return dir, closed
}

// Unprivileged calls f on a thread without capabilities. Goroutines that f starts run on other threads.
func Unprivileged(f func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // so that the thread ends with this goroutine
		var none [2]unix.CapUserData
		err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0])
		if err == nil {
			err = f()
		}
		result <- err
	}()
	return <-result
}
