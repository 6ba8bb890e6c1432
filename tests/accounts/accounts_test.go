// Package accounts tests dfs user and dfs serve accounts with the real binary, on TLS clusters and with a certificate
// of the role share. A mount of the homes shows what the same uids may do under the kernel's rules.
package accounts

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"dfs/internal/auth/account"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const patience = 2 * time.Minute

var (
	must  = expect.NoError
	has   = expect.Contains
	read  = expect.ReadFile
	unzip = expect.Unzip
	run   = testcluster.RunProgram
)

// The main goroutine keeps the main thread. If site.as got that one, /proc/self would have its root from then on.
func init() { runtime.LockOSThread() }

func TestMain(m *testing.M) { harness.Main(m) }

// site is a cluster with a pool, a share and a mount of the homes. The homes of anna and ben have quotas, so only carl
// can rename a folder into the shared one.
type site struct {
	*testcluster.Cluster
	share           *harness.Share
	homes           *harness.Mount
	anna, ben, carl harness.User
	secrets         []string // what no log, listing or report may contain
}

func TestHousehold(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newSite(t)
	t.Run("shared folder", s.testSharedFolder)
	t.Run("private names", s.testPrivateNames)
	t.Run("certificate", s.testCertificate)
	t.Run("ended logins", s.testEndedLogins)
	t.Run("limits", s.testLimits)
	t.Run("locks", s.testLocks)
	t.Run("cookies", s.testCookies)
	t.Run("nginx", s.testNginx)
	t.Run("names", s.testNames)
	t.Run("uids", s.testUIDs)
	t.Run("passwords", s.testPasswords)
	t.Run("keys", s.testKeys)
	t.Run("uploads", s.testUploads)
	t.Run("file names", s.testFileNames)
	t.Run("history", s.testHistory)
	s.CheckNoErrorLogged()
	t.Run("failover", s.testFailover)
	t.Run("secrets", s.testSecrets)
}

func newSite(t *testing.T) *site {
	s := &site{Cluster: testcluster.Start(t, testcluster.Options{Copies: 2, HealAfter: time.Hour})}
	s.anna = s.add(t, "anna", "--quota", "100M")
	s.ben = s.add(t, "ben", "--quota", "100M")
	s.carl = s.add(t, "carl")
	s.share = s.Share(t)
	s.homes = s.Mount("--subdir", account.Root)
	return s
}

// add adds an account with a password of its own.
func (s *site) add(t *testing.T, name string, flags ...string) harness.User {
	t.Helper()
	return s.AddUser(t, name, s.secret("sesame-of-"+name), flags...)
}

// secret notes a text for testSecrets, and returns it.
func (s *site) secret(text string) string {
	s.secrets = append(s.secrets, text)
	return text
}

// refused runs a command that must fail with a message that contains want.
func (s *site) refused(t *testing.T, want, input string, args ...string) {
	t.Helper()
	out, err := s.TryInput(input, args...)
	if err == nil || !strings.Contains(out, want) {
		t.Errorf("dfs %q must fail with %q, but gave %v:\n%s", args, want, err, out)
	}
}

// as runs f with the ids of an account, on a thread whose root is the mount. Paths there are those of the share.
func (s *site) as(u harness.User, f func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		err := enter(s.homes.Dir, u.UID)
		if err == nil {
			err = f()
		}
		result <- err
	}()
	return <-result
}

// enter uses raw system calls, because those of package syscall change all threads.
func enter(root string, uid int) error {
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return err
	}
	unix.Umask(0o022)
	if err := cmp.Or(unix.Chroot(root), unix.Chdir("/")); err != nil {
		return err
	}
	group := uint32(account.SharedGID)
	if _, _, no := syscall.RawSyscall(unix.SYS_SETGROUPS, 1, uintptr(unsafe.Pointer(&group)), 0); no != 0 {
		return no
	}
	for _, call := range []uintptr{unix.SYS_SETRESGID, unix.SYS_SETRESUID} {
		if _, _, no := syscall.RawSyscall(call, uintptr(uid), uintptr(uid), uintptr(uid)); no != 0 {
			return no
		}
	}
	return nil
}

// write makes a file and its directories on the mount, as an account.
func (s *site) write(t *testing.T, u harness.User, name, text string) {
	t.Helper()
	must(t, s.as(u, func() error {
		return cmp.Or(os.MkdirAll(filepath.Dir(name), 0o777), os.WriteFile(name, []byte(text), 0o666))
	}))
}

// holds checks a file's content on the mount.
func (s *site) holds(t *testing.T, name, want string) {
	t.Helper()
	equal(t, read(t, s.homes.Path(name)), want)
}

// names returns the entries of a directory on the mount.
func (s *site) names(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(s.homes.Path(dir))
	must(t, err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return strings.Join(names, " ")
}

// permissions returns the owner, the group and the mode of a file.
func permissions(t *testing.T, name string) string {
	t.Helper()
	var stat unix.Stat_t
	must(t, unix.Lstat(name, &stat))
	return fmt.Sprintf("%d:%d %o", stat.Uid, stat.Gid, stat.Mode&0o7777)
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got %.300q, want %.300q", fmt.Sprint(got), fmt.Sprint(want))
	}
}

func lacks(t *testing.T, text, unwanted string) {
	t.Helper()
	if strings.Contains(text, unwanted) {
		t.Errorf("%q appears in:\n%.2000s", unwanted, text)
	}
}
