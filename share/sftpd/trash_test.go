package sftpd

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"
	"golang.org/x/sync/errgroup"

	"dfs/admin"
	"dfs/internal/auth/account"
	"dfs/internal/client/fileconn"
	"dfs/posixclient"
	"dfs/share"
	"dfs/share/trash"
	"dfs/tests/support/accounttest"
	"dfs/tests/support/tier"
)

// The flags with which programs open a file.
const (
	asPut      = os.O_WRONLY | os.O_CREATE | os.O_TRUNC
	asSCP      = os.O_WRONLY | os.O_CREATE // it sets the size at the end
	asReput    = os.O_WRONLY | os.O_CREATE | os.O_APPEND
	asDatabase = os.O_RDWR | os.O_CREATE
)

const mib = 1 << 20

// appShare is a share whose accounts each have a quota of 16 MiB.
type appShare struct {
	*accounttest.Cluster
	accounts *share.Accounts
	address  string
}

// startAppShare runs no chores, because they purge entries of the trash while a quota is full.
func startAppShare(t testing.TB) *appShare { return startAppShareWithChores(t, time.Hour) }

func startAppShareWithChores(t testing.TB, poll time.Duration) *appShare {
	s, log := &appShare{Cluster: accounttest.Start(t, "ben")}, slog.New(slog.DiscardHandler)
	var err error
	s.accounts, err = share.OpenAccounts(t.Context(), s.Target, time.Minute, fileconn.Privileges{}, log)
	must(t, err)
	t.Cleanup(s.accounts.Close)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	s.address = listener.Addr().String()
	server, err := New(Options{Accounts: s.accounts, HostKey: t.TempDir() + "/host", Log: log})
	must(t, err)
	server.chorePoll = poll
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		_ = server.Serve(t.Context(), listener) // it ends with the test
	}()
	t.Cleanup(func() { <-stopped })
	return s
}

// app is an account's session. Its relative paths begin in the home.
type app struct {
	*sftp.Client
	t    testing.TB
	user *share.User
	conn *ssh.Client
}

func (s *appShare) connect(t testing.TB, name string) app {
	user, err := s.accounts.ByPassword(t.Context(), share.Peer(""), name, accounttest.Password)
	must(t, err)
	conn, err := ssh.Dial("tcp", s.address, &ssh.ClientConfig{User: name, HostKeyCallback: ssh.InsecureIgnoreHostKey(),
		Auth: []ssh.AuthMethod{ssh.Password(accounttest.Password)}})
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	client, err := sftp.NewClient(conn, sftp.UseConcurrentWrites(true))
	must(t, err)
	return app{Client: client, t: t, user: user, conn: conn}
}

func (a app) upload(name string, flags int, content string) error {
	f, err := a.OpenFile(name, flags)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(content))
	if flags == asSCP {
		err = errors.Join(err, f.Truncate(int64(len(content))))
	}
	return errors.Join(err, f.Close())
}

func (a app) put(name, content string) {
	a.t.Helper()
	must(a.t, a.upload(name, asPut, content))
}

// brief returns a short content, or the first letter and the length of a long one.
func brief(content []byte) string {
	if len(content) > 30 {
		return fmt.Sprintf("%c*%d", content[0], len(content))
	}
	return string(content)
}

func (a app) wantContent(name, want string) {
	a.t.Helper()
	if got, err := a.user.Files.ReadFile(name); err != nil || brief(got) != want {
		a.t.Errorf("%s has %q (%v), want %q", name, brief(got), err, want)
	}
}

// trashed returns ORIGIN=CONTENT for each entry, in sorted order.
func (a app) trashed(top string) (entries []string) {
	a.t.Helper()
	bin, err := trash.Open(a.user, top)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	must(a.t, err)
	listing, err := bin.List(a.t.Context())
	must(a.t, err)
	for _, e := range listing.Entries {
		content, _ := bin.Files.ReadFile("/files/" + e.Key) // what the account may not read is empty
		entries = append(entries, strings.TrimPrefix(e.Origin, top+"/")+"="+brief(content))
	}
	slices.Sort(entries)
	return entries
}

func (a app) wantTrash(top, want string) {
	a.t.Helper()
	if got := strings.Join(a.trashed(top), " "); got != want {
		a.t.Errorf("the trash of %s has %q, want %q", top, got, want)
	}
}

func (a app) stat(name string) posixclient.Stat {
	info, err := a.user.Files.Lstat(name)
	must(a.t, err)
	stat, _ := posixclient.StatOf(info)
	return stat
}

func TestAppsUseTheTrash(t *testing.T) {
	t.Parallel()
	s := startAppShare(t)
	for name, test := range map[string]func(*testing.T, app){
		"removals": s.testRemovals, "uploads": s.testUploads, "identity": s.testAFileKeepsItsIdentity,
		"database": s.testADatabase, "quota": s.testAnOverwriteAtTheQuota, "link": s.testABrokenLink,
		"churn": s.testChurn, "full": s.testAFullTrash, "private": s.testNoNewReaders, "inner": s.testAnInnerQuota,
	} {
		t.Run(name, func(t *testing.T) {
			s.Add(t, name)
			test(t, s.connect(t, name))
		})
	}
}

func (s *appShare) testRemovals(t *testing.T, a app) {
	must(t, a.Mkdir("dir"))
	must(t, a.Symlink("dir", "way"))
	for _, name := range []string{"dir/a", "b", "c"} {
		a.put(name, name)
	}
	must(t, a.Remove("way/a"))
	must(t, a.PosixRename("b", "c"))
	must(t, a.PosixRename("c", "c"))
	for _, from := range []string{"missing", "dir"} {
		if a.PosixRename(from, "c") == nil {
			t.Errorf("%s has replaced a file", from)
		}
	}
	must(t, a.RemoveDirectory("dir"))
	a.wantContent("/removals/c", "b")
	a.wantTrash("/removals", "c=c dir/a=dir/a")

	bin, err := trash.Open(a.user, "/removals")
	must(t, err)
	must(t, a.RemoveAll(bin.Path()+"/files"))
	a.wantTrash("/removals", "")
}

func (s *appShare) testUploads(t *testing.T, a app) {
	a.put("f", "")
	a.put("f", "first")
	a.put("f", "2nd")
	must(t, a.upload("f", asSCP, "3"))
	must(t, a.upload("f", asReput, "rd"))
	a.wantContent("/uploads/f", "3rd")
	must(t, a.Truncate("f", 0))
	must(t, a.upload("new", asSCP, "new"))
	must(t, a.upload("new", asSCP, ""))
	a.wantTrash("/uploads", "f=2nd f=3rd f=first new=new")
	s.WantNames(t, "/uploads", fmt.Sprint(share.Trash, a.stat("/uploads").UID, " f new"))
}

func (s *appShare) testAFileKeepsItsIdentity(t *testing.T, a app) {
	for _, name := range []string{"mode", "linked", "tagged", "open", "target"} {
		a.put(name, "old")
	}
	must(t, a.Chmod("mode", 0o660))
	must(t, a.Link("linked", "twin"))
	must(t, a.Symlink("target", "pointer"))
	must(t, a.user.Files.Setxattr("/identity/tagged", "user.tag", []byte("red"), 0))
	log, err := a.OpenFile("open", asReput)
	must(t, err)
	for _, name := range []string{"mode", "linked", "tagged", "open", "pointer"} {
		a.put(name, "new")
	}
	_, err = log.Write([]byte(" line"))
	must(t, errors.Join(err, log.Close()))
	a.wantContent("/identity/twin", "new")
	a.wantContent("/identity/open", "new line")
	a.wantContent("/identity/target", "new")
	_, err = a.user.Files.Getxattr("/identity/tagged", "user.tag")
	must(t, err)
	if info, err := a.Stat("mode"); err != nil || info.Mode() != 0o660 {
		t.Errorf("the file has become %v, %v", info, err)
	}
	must(t, a.Chmod("mode", 0o400))
	if a.upload("mode", asPut, "forced") == nil {
		t.Error("an upload has replaced a read-only file")
	}
	a.wantTrash("/identity", "linked=old mode=old open=old tagged=old target=old")
}

func (s *appShare) testADatabase(t *testing.T, a app) {
	a.put("db", "0000")
	before := a.stat("/database/db").Ino
	for flags, at := range map[int]int64{asDatabase: 0, os.O_WRONLY: 0, asSCP: 2} { // the last one resumes an upload
		f, err := a.OpenFile("db", flags)
		must(t, err)
		_, err = f.WriteAt([]byte("1"), at)
		must(t, errors.Join(err, f.Close()))
	}
	a.wantContent("/database/db", "1010")
	journal, err := a.OpenFile("db", asDatabase)
	must(t, err)
	must(t, errors.Join(journal.Truncate(0), journal.Close()))
	a.wantTrash("/database", "")
	if a.stat("/database/db").Ino != before {
		t.Error("the database is another file now")
	}
}

func (s *appShare) testAnOverwriteAtTheQuota(t *testing.T, a app) {
	a.put("film", strings.Repeat("o", 10*mib))
	if a.upload("film", asSCP, strings.Repeat("n", 20*mib)) == nil {
		t.Error("scp has passed the quota")
	}
	a.wantContent("/quota/film", "o*10485760") // its copy did not fit
	for range 2 {
		if a.upload("film", asPut, strings.Repeat("n", 20*mib)) == nil {
			t.Error("put has passed the quota")
		}
	}
	if entries := a.trashed("/quota"); !slices.Contains(entries, "film=o*10485760") {
		t.Errorf("the trash has %q", entries)
	}
}

func (s *appShare) testABrokenLink(t *testing.T, a app) {
	a.put("film", "old")
	f, err := a.OpenFile("film", asPut)
	must(t, err)
	_, err = f.Write([]byte("begin"))
	must(t, errors.Join(err, f.Sync(), a.conn.Close()))
	a = s.connect(t, "link")
	must(t, a.upload("film", asReput, " and end"))
	a.wantContent("/link/film", "begin and end")
	if a.upload("large", asPut, strings.Repeat("x", 20*mib)) == nil {
		t.Error("put has passed the quota")
	}
	a.wantTrash("/link", "film=old")
}

// restic uploads under a temporary name, renames, and later removes.
func (s *appShare) testChurn(t *testing.T, a app) {
	a.put("letter", "dear")
	bin, err := trash.For(a.user, "/churn/letter")
	must(t, err)
	_, err = bin.Put(t.Context(), "/churn/letter")
	must(t, err)
	for letter := range strings.SplitSeq("abcdefg", "") {
		must(t, a.upload("temp", os.O_WRONLY|os.O_CREATE|os.O_EXCL, strings.Repeat(letter, 5*mib)))
		must(t, a.PosixRename("temp", "pack"))
		a.wantContent("/churn/pack", letter+"*5242880")
		must(t, a.Remove("pack"))
	}
	a.wantTrash("/churn", "letter=dear pack=e*5242880 pack=f*5242880 pack=g*5242880")
	for letter := range strings.SplitSeq("hijk", "") {
		a.put("image", strings.Repeat(letter, 7*mib))
	}
	a.wantTrash("/churn", "image=j*7340032 letter=dear")
}

func (s *appShare) limit(t *testing.T, dir string, limits admin.QuotaLimits) {
	_, err := s.Admin.SetQuota(t.Context(), account.Root+dir, limits)
	must(t, err)
}

func (s *appShare) testAFullTrash(t *testing.T, a app) {
	for _, name := range []string{"a", "b", "c", "d"} {
		a.put(name, name)
	}
	must(t, a.Remove("d"))
	s.limit(t, "/full", admin.QuotaLimits{Files: new(uint64(1))})
	if a.upload("a", asPut, "new") == nil {
		t.Error("an upload has begun without keeping the old version")
	}
	a.wantContent("/full/a", "a")
	must(t, a.PosixRename("a", "b"))
	must(t, a.Remove("c"))
	a.wantContent("/full/b", "a")
	s.WantNames(t, "/full", fmt.Sprint(share.Trash, a.stat("/full").UID, " b"))
}

func (s *appShare) testAnInnerQuota(t *testing.T, a app) {
	must(t, a.Mkdir("small"))
	s.limit(t, "/inner/small", admin.QuotaLimits{Bytes: new(uint64(mib))})
	a.put("small/a", "first")
	a.put("small/a", "second")
	must(t, a.Remove("small/a"))
	if a.upload("small/b", asPut, strings.Repeat("x", 2*mib)) == nil {
		t.Error("put has passed the quota")
	}
	a.wantTrash("/inner", "small/a=first small/a=second")
}

func (s *appShare) testNoNewReaders(t *testing.T, a app) {
	ben := s.connect(t, "ben")
	must(t, a.Mkdir("/shared/closed"))
	for _, name := range []string{"open", "mine", "closed/a", "closed/b", "linked"} {
		a.put("/shared/"+name, "old")
	}
	must(t, s.Homes.Chmod("/shared/closed", 0o700))
	must(t, s.Homes.Chmod("/shared/mine", 0o600))
	must(t, a.Link("/shared/linked", "/shared/closed/linked"))
	ben.put("/shared/open", "new")
	a.put("/shared/mine", "new")
	a.put("/shared/closed/a", "new")
	must(t, a.Remove("/shared/closed/b"))
	must(t, a.Remove("/shared/linked")) // in the trash, this name would show all later changes
	if _, err := ben.Open("/shared/mine"); err == nil || a.stat("/shared/open").UID != a.stat("/private").UID {
		t.Error("an upload has changed who may use a file")
	}
	must(t, ben.Remove("/shared/mine"))
	ben.wantTrash("/shared", "")
	a.put("/shared/letter", "bank details")
	a.put("/shared/letter", "new")
	a.wantTrash("/shared", "letter=bank details mine=new open=old")
	const files = "/shared/.Trash-70000/files/"
	entries, err := s.Homes.ReadDir(files)
	must(t, err)
	for _, entry := range entries { // a mount lists them
		_, err := ben.user.Files.ReadFile(files + entry.Name())
		if !errors.Is(err, os.ErrPermission) {
			t.Errorf("ben reads the old version %s: %v", entry.Name(), err)
		}
	}
	a.wantTrash("/private", "/shared/closed/a=old /shared/closed/b=old /shared/mine=old")
}

func TestAShareWithOnlySFTPMakesRoom(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startAppShareWithChores(t, share.ChorePoll)
	a := s.connect(t, "ben")
	a.put("film", strings.Repeat("x", 16*mib-100<<10))
	must(t, a.Remove("film"))
	for deadline := time.Now().Add(2 * time.Minute); len(a.trashed("/ben")) > 0; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the trash still fills the quota")
		}
	}
}

func TestChurnHidesNoEntryOfAPerson(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := startAppShare(t).connect(t, "ben")
	a.put("/shared/letter", "dear")
	bin, err := trash.For(a.user, "/shared/letter")
	must(t, err)
	letter, err := bin.Put(t.Context(), "/shared/letter")
	must(t, err)
	var churn errgroup.Group
	churn.SetLimit(64)
	for i := range trash.ListedMax {
		churn.Go(func() error { return bin.Files.CreateFile(fmt.Sprint("/files/dfs-app-", i), nil, 0o600) })
	}
	must(t, churn.Wait())
	listing, err := bin.Count(t.Context())
	must(t, err)
	if last := listing.Entries[trash.ListedMax-1]; last.Key != letter.Key {
		t.Errorf("the oldest listed entry is %s", last.Key)
	}
}

// BenchmarkUpload measures an account's uploads to a new name, and onto a file.
func BenchmarkUpload(b *testing.B) {
	for _, size := range []int{4 << 10, 4 * mib} {
		for _, way := range []struct {
			name  string
			flags int
			isNew bool
		}{{"put new", asPut, true}, {"scp new", asSCP, true}, {"put onto", asPut, false}, {"scp onto", asSCP, false}} {
			b.Run(fmt.Sprint(way.name, " ", size), func(b *testing.B) {
				s := startAppShare(b)
				a, content, name := s.connect(b, "ben"), strings.Repeat("x", size), "/shared/file"
				a.put(name, content)
				b.SetBytes(int64(size))
				for i := 0; b.Loop(); i++ {
					if way.isNew {
						name = fmt.Sprint("/shared/", i)
					}
					must(b, a.upload(name, way.flags, content))
				}
			})
		}
	}
}
