package accounts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/internal/auth/account"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
)

const anyPassword = "long enough"

func (s *site) refusesAdd(t *testing.T, want, name string, flags ...string) {
	t.Helper()
	s.refused(t, want, anyPassword, append(append([]string{"user", "add", "--password-stdin"}, flags...), "--", name)...)
}

// state is what a refused command must leave as it is.
func (s *site) state(t *testing.T) string {
	t.Helper()
	users := testcluster.Query[[]struct {
		Name string
		UID  int
		Keys []account.Key
	}](t, s.Cluster, "user", "ls")
	return fmt.Sprint(users, s.names(t, "/"))
}

func (s *site) testNames(t *testing.T) {
	must(t, os.Mkdir(s.homes.Path("Media"), 0o755))
	must(t, os.WriteFile(s.homes.Path("notes"), nil, 0o644))
	must(t, os.Symlink("anna", s.homes.Path("alias")))
	before := s.state(t)
	for want, names := range map[string][]string{
		"reserved": {"root", "Root", "shared", "SHARED", "nobody"},
		"not valid": {"", ".", "..", ".dfs", "../anna", "a/b", "a b", " anna", "anna.", "-x", "a:b", "jörg",
			"\u212Aarl", "a\x1b[2J", strings.Repeat("a", 33)},
		"exists already":  {"anna", "Anna", "Media"},
		"only in case":    {"media"},
		"not a directory": {"notes", "alias"},
	} {
		for _, name := range names {
			s.refusesAdd(t, want, name)
		}
	}
	s.refusesAdd(t, "not a directory", "alias", "--adopt")
	s.refusesAdd(t, "belongs to uid 0", "Media", "--adopt")
	s.refusesAdd(t, "to adopt", "absent", "--adopt")
	s.refusesAdd(t, "a size", "absent", "--quota", "lots")
	s.refused(t, "--password-stdin", anyPassword, "user", "add", "absent")
	for _, command := range []string{"rm absent", "rm shared", "passwd absent --password-stdin", "key ls absent"} {
		s.refused(t, "there is no account", anyPassword, strings.Fields("user "+command)...)
	}
	equal(t, s.state(t), before)

	u := s.add(t, "Mary-Ann.B_2")
	for _, typed := range []string{"mary-ann.b_2", "MARY-ANN.B_2 "} {
		equal(t, s.browser(t, harness.User{Name: typed, Password: u.Password}).list(t, "/"+u.Name+"/").User, u.Name)
	}
	for _, name := range []string{"root", "../anna", "anna\x00\xff"} {
		s.dav(t, harness.User{Name: name, Password: s.anna.Password}).want(t, 401, "GET /?list", "")
	}
}

func (s *site) testUIDs(t *testing.T) {
	before := s.state(t)
	for uid, want := range map[string]string{"0": "root", "65534": "reserved", "70000": "reserved", "4294967295": "uid",
		"4294967296": "uid", "-1": "uid", fmt.Sprint(s.anna.UID): "belongs to the account anna"} {
		s.refusesAdd(t, want, "numbered", "--uid", uid)
	}
	equal(t, s.state(t), before)

	chosen := s.add(t, "numbered", "--uid", "1000")
	s.dav(t, chosen).want(t, 201, "PUT /numbered/file", "text")
	equal(t, permissions(t, s.homes.Path("numbered")), "1000:1000 700")
	equal(t, permissions(t, s.homes.Path("numbered/file")), "1000:1000 644")

	gone := s.add(t, "gone")
	s.dav(t, gone).want(t, 201, "PUT /gone/file", "of the first")
	s.Do(t, "snapshot", "create", "uids")
	s.Do(t, "user", "rm", "GONE")
	s.holds(t, "gone/file", "of the first")
	s.refusesAdd(t, "--adopt", "gone")
	must(t, os.RemoveAll(s.homes.Path("gone")))
	namesake := s.add(t, "gone")
	equal(t, namesake.UID, gone.UID+1)
	harness.Eventually(t, endWait, "the login of the namesake", func() bool {
		return s.dav(t, namesake).do(t, "GET /gone/?list", "").StatusCode == 200
	})
	s.dav(t, namesake).want(t, 403, "GET /.dfs/snapshots/uids/gone/file", "")

	must(t, os.Mkdir(s.homes.Path("copied-in"), 0o700))
	must(t, os.Chown(s.homes.Path("copied-in"), namesake.UID+1, namesake.UID+1))
	equal(t, s.add(t, "next").UID, namesake.UID+2)
}

// TestAdoption restores a backup into a new cluster. The folders around the homes have permissions of their own.
func TestAdoption(t *testing.T) {
	machine.Need(t, machine.FUSE, machine.Program("setfacl"), machine.Program("getfacl"))
	t.Parallel()
	old := &site{Cluster: testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})}
	root := old.Mount()
	shared := root.Path(account.Home(account.Shared))
	must(t, os.MkdirAll(shared, 0o700))
	run(t, "chown", "5:6", root.Path(account.Root), shared)
	run(t, "chmod", "1755", root.Path(account.Root))
	run(t, "chmod", "750", shared)
	run(t, "setfacl", "-d", "-m", "o::rwx,u:5:rwx", root.Path(account.Root))
	has(t, old.Pipe(t, anyPassword, "user", "add", "first", "--password-stdin"), "warning: "+account.Home(account.Shared))
	anna, ben := old.add(t, "anna", "--quota", "8M"), old.add(t, "ben", "--uid", "1000")
	old.share = old.Share(t)
	old.dav(t, anna).want(t, 201, "PUT /anna/diary", "dear diary")
	backup := filepath.Join(t.TempDir(), "backup")
	old.Do(t, "backup", backup)

	s := &site{Cluster: testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})}
	has(t, s.Pipe(t, "", "restore", backup), "dfs user add")
	equal(t, strings.TrimSpace(s.Do(t, "user", "ls", "--json")), "[]")
	s.refusesAdd(t, "--adopt", "anna")
	s.refusesAdd(t, "belongs to uid", "anna", "--adopt", "--uid", "1234")
	newcomer := s.add(t, "newcomer")
	equal(t, newcomer.UID, anna.UID+1)
	equal(t, s.add(t, "anna", "--adopt"), anna)
	equal(t, s.add(t, "ben", "--adopt"), ben)
	s.share = s.Share(t)
	s.homes = s.Mount("--subdir", account.Root)
	w := s.browser(t, anna)
	equal(t, w.want(t, 200, "GET /anna/diary", "").body, "dear diary")
	equal(t, w.list(t, "/anna/").Total, 8<<20)
	w.want(t, 507, "PUT /anna/large", strings.Repeat("x", 8<<20))
	s.dav(t, newcomer).want(t, 403, "GET /anna/diary", "")
	equal(t, permissions(t, s.homes.Dir), "5:6 1755")
	equal(t, permissions(t, s.homes.Path(account.Shared)), "5:6 750")
	equal(t, run(t, "getfacl", "--skip-base", s.homes.Path("newcomer")), "")
}
