package shares

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hugelgupf/p9/linux"
	"github.com/hugelgupf/p9/p9"

	"dfs/tests/harness"
)

func (s *share) attach(t *testing.T) (root p9.File, conn net.Conn) {
	conn = s.dial(t)
	client, err := p9.NewClient(conn)
	must(t, err)
	root, err = client.Attach("/")
	must(t, err)
	return root, conn
}

// lock9P write-locks the first file that a client has opened. The library's own Lock sends no fid.
func lock9P(t *testing.T, conn net.Conn, pid byte) p9.LockStatus {
	const typeLock, fid = 52, 2
	request, reply := [38]byte{0: 38, 4: typeLock, 7: fid, 11: byte(p9.WriteLock), 32: pid}, make([]byte, 8)
	_, err := conn.Write(request[:])
	must(t, err)
	_, err = io.ReadFull(conn, reply)
	must(t, err)
	equal(t, reply[4], typeLock+1)
	return p9.LockStatus(reply[7])
}

func open9P(root p9.File, name string, flags p9.OpenFlags) (p9.File, error) {
	_, f, err := root.Walk(strings.Split(name, "/"))
	if err == nil {
		_, _, err = f.Open(flags)
	}
	return f, err
}

// upload9P copies a local file or tree into dir.
func upload9P(dir p9.File, local string) error {
	name := filepath.Base(local)
	if entries, err := os.ReadDir(local); err == nil {
		if _, err := dir.Mkdir(name, 0o755, p9.NoUID, p9.NoGID); err != nil {
			return err
		}
		_, sub, err := dir.Walk([]string{name})
		for i := 0; i < len(entries) && err == nil; i++ {
			err = upload9P(sub, filepath.Join(local, entries[i].Name()))
		}
		return err
	}
	data, err := os.ReadFile(local)
	if err != nil {
		return err
	}
	_, f, err := dir.Walk(nil)
	if err != nil {
		return err
	}
	if _, _, _, err = f.Create(name, p9.WriteOnly, 0o644, p9.NoUID, p9.NoGID); err != nil {
		return err
	}
	for done, n := 0, 0; done < len(data) && err == nil; done += n {
		n, err = f.WriteAt(data[done:], int64(done))
	}
	return cmp.Or(err, f.Close())
}

func (s *site) test9P(t *testing.T) {
	sh := s.serve(t, "9p", "/9p")
	root, _ := sh.attach(t)
	t.Run("open file", sh.testOpenFid)
	t.Run("confined", func(t *testing.T) {
		for _, name := range waysOut {
			if _, err := open9P(root, name, p9.ReadOnly); err == nil {
				t.Errorf("opened %s", name)
			}
		}
		equal[error](t, root.RenameAt("history", root, "../history"), linux.EINVAL)
		must(t, os.WriteFile(sh.path("unreadable"), nil, 0o600))
		_, err := open9P(root, "unreadable", p9.ReadOnly)
		equal[error](t, err, linux.EACCES)
	})
	t.Run("read-only", func(t *testing.T) {
		root, _ := s.serve(t, "9p", "/9p", "--read-only").attach(t)
		_, writing := open9P(root, "history", p9.WriteOnly)
		_, truncating := open9P(root, "history", syscall.O_TRUNC)
		for _, err := range []error{writing, truncating, upload9P(root, s.htpasswd), root.UnlinkAt("history", 0),
			root.RenameAt("history", root, "x"), root.SetAttr(p9.SetAttrMask{Permissions: true}, p9.SetAttr{})} {
			equal[error](t, err, linux.EROFS)
		}
	})
}

func (s *site) testDiod(t *testing.T) {
	sh := s.serve(t, "9p", "/9p")
	root, _ := sh.attach(t)
	socket := s.Dir + "/9p.sock"
	s.serve(t, "9p", "/9p", "--listen", "unix:"+socket)
	equal(t, run(t, "stat", "-c", "%a", socket), "600\n")
	sh.readsAtOnce(t, func(name string) string { return run(t, "diodcat", "-s", socket, "-a", "/", name) })
	mkdir(t, sh.path("many"))
	for i := range 400 {
		write(t, sh.path(fmt.Sprintf("many/entry%0200d", i)), "")
	}
	equal(t, strings.Count(run(t, "diodls", "-s", sh.addr, "-a", "/", "many"), "entry"), 400)
	equal[error](t, root.UnlinkAt("many", 0), linux.ENOTEMPTY)
}

func (s *share) testOpenFid(t *testing.T) {
	root, conn := s.attach(t)
	defer func() { _ = root.Close() }() // or its finalizer could use conn during a raw request
	write(t, s.path("open"), "")
	f, err := open9P(root, "open", p9.ReadWrite)
	must(t, err)
	defer func() { _ = f.Close() }()
	must(t, os.Rename(s.path("open"), s.path("renamed")))
	_, err = f.WriteAt([]byte("by 9P"), 0)
	must(t, err)
	equal(t, read(t, s.path("renamed")), "by 9P")
	write(t, s.path("renamed"), "by the mount")
	must(t, f.SetAttr(p9.SetAttrMask{Size: true}, p9.SetAttr{Size: 6}))
	data, err := io.ReadAll(io.NewSectionReader(f, 0, 100))
	must(t, err)
	equal(t, string(data), "by the")

	equal(t, lock9P(t, conn, 1), p9.LockStatusOK)
	equal(t, lock9P(t, conn, 2), p9.LockStatusBlocked)
	local, err := os.Open(s.path("renamed"))
	must(t, err)
	defer func() { _ = local.Close() }()
	lock := func() bool {
		return syscall.FcntlFlock(local.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_RDLCK}) == nil
	}
	equal(t, lock(), false)
	must(t, conn.Close())
	harness.Eventually(t, patience, "the release of a lost client's lock", lock)
}
