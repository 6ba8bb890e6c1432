package shares

import (
	"os"
	"strings"
	"testing"
)

// plant makes files that hold their own names. A name with a slash at its end is a directory.
func (s *share) plant(t *testing.T, names ...string) {
	for _, name := range names {
		if strings.HasSuffix(name, "/") {
			mkdir(t, s.path(name))
		} else {
			write(t, s.path(name), name)
		}
	}
}

// holds checks all names below a directory.
func (s *share) holds(t *testing.T, dir, want string) {
	t.Helper()
	names := run(t, "sh", "-c", `find "$0" -mindepth 1 -printf '%P\n' | LC_ALL=C sort`, s.path(dir))
	equal(t, strings.Join(strings.Fields(names), " "), want)
}

// withQuota runs a test on a share in which team/limited has a quota, and checks that the quota stays.
func (s *site) withQuota(t *testing.T, name string, test func(*testing.T, *share)) {
	t.Run(name, func(t *testing.T) {
		dir := "/dav-" + strings.ReplaceAll(name, " ", "-")
		mkdir(t, s.mount.Path(dir))
		sh := s.serve(t, "webdav", dir)
		sh.plant(t, "team/", "team/limited/", "team/limited/old", "new/", "new/limited/", "new/limited/file")
		s.limit(t, dir+"/team/limited", "--files", "10")
		test(t, sh)
		equal(t, run(t, "stat", "-f", "-c", "%c", sh.path("team/limited")), "10\n")
		equal(t, run(t, "find", sh.path(""), "-name", ".dfs-*"), "")
	})
}

func (s *site) testTransfersWithQuotas(t *testing.T) {
	s.withQuota(t, "move into", func(t *testing.T, sh *share) {
		must(t, os.Symlink("../team", sh.path("new/link")))
		must(t, os.Lchown(sh.path("new/link"), uid, uid))
		sh.request(t, 201, "MOVE new", "", "Destination: /team/limited/new")
		sh.holds(t, "team/limited", "new new/limited new/limited/file new/link old")
		sh.request(t, 404, "GET new", "")
	})
	for method, sourceStatus := range map[string]int{"COPY": 200, "MOVE": 404} {
		s.withQuota(t, method+" over", func(t *testing.T, sh *share) {
			sh.request(t, 204, method+" new", "", "Destination: /team/limited")
			sh.holds(t, "team/limited", "limited limited/file")
			sh.request(t, sourceStatus, "GET new", "")
		})
		s.withQuota(t, method+" over the parent", func(t *testing.T, sh *share) {
			sh.plant(t, "team/other")
			sh.request(t, 204, method+" new", "", "Destination: /team")
			sh.holds(t, "team", "limited limited/file")
			equal(t, read(t, sh.path("team/limited/file")), "new/limited/file")
			sh.request(t, sourceStatus, "GET new", "")
		})
		s.withQuota(t, method+" refused", func(t *testing.T, sh *share) {
			for name := range strings.FieldsSeq("a b c d e f g h old") {
				sh.plant(t, "new/"+name)
			}
			sh.request(t, 409, method+" new/a", "", "Destination: /team/limited")
			for _, to := range []string{"/team/limited", "/team/limited/old", "/team/limited/new"} {
				sh.request(t, 507, method+" new", "", "Destination: "+to)
				sh.holds(t, "team", "limited limited/old")
				sh.holds(t, "new", "a b c d e f g h limited limited/file old")
				equal(t, read(t, sh.path("team/limited/old")), "team/limited/old")
			}
		})
	}
}
