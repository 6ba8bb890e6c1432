package repository

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/targettest"
	"dfs/tests/support/tier"
)

// TestCommandsOnFailingTargets follows each kind of a target's failure to what the user gets.
func TestCommandsOnFailingTargets(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	together(t, map[string]func(desk){
		"bad block behind OpenSSH": badBlockBehindOpenSSH, "unreadable object": unreadableObject,
		"failed listings": failedListings, "capped bucket": cappedBucket, "archived packs": archivedPacks,
		"one connection": oneConnection, "mistyped targets": mistypedTargets,
	}, func(t *testing.T, run func(desk)) {
		d := newDesk(t, harness.Options{Nodes: 1})
		harness.WriteRandom(t, d.mount.Path("data"), "data", 1, 3<<20)
		run(d)
	})
}

// backedUpTo makes the repository r on a server, with one backup.
func (d desk) backedUpTo(s *targettest.Server) (_ desk, url string) {
	d.env = s.Environ()
	d.dfs(0, "", "backup", "init", "--no-encryption", s.URL("r"))
	d.dfs(0, "full backup", "backup", s.URL("r"))
	return d, s.URL("r")
}

func badBlockBehindOpenSSH(d desk) {
	disk := newFaultyDisk(d.T, d.TempDir())
	surviveDamage(d, targettest.SFTP(d.T, disk.dir, ""), func(pack string) { disk.set(diskFault{badBlock: pack}) })
}

func unreadableObject(d desk) {
	s := targettest.S3(d.T, d.TempDir())
	proxy := s.Proxy()
	surviveDamage(d, s, func(pack string) { proxy.Answer(requests("GET .*"+pack), slowDownRead) })
}

func surviveDamage(d desk, s *targettest.Server, damage func(pack string)) {
	d, url := d.backedUpTo(s)
	must(d.T, os.Mkdir(d.mount.Path("rest"), 0o755))
	harness.WriteRandom(d.T, d.mount.Path("rest/file"), "rest", 1, 256<<10)
	d.dfs(0, "incremental", "backup", url)
	for _, pack := range d.glob(s.Dir + "/r/packs/*/*") {
		if bytesBelow(pack) > badBlockEnd {
			damage(filepath.Base(pack))
		}
	}
	together(d.T, map[string]func(desk){
		"verify": func(d desk) { d.dfs(1, "2 of 2 backups are damaged", "backup", "verify", url) },
		"restore": func(d desk) {
			d.cluster = harness.Start(d.T, harness.Options{Nodes: 1})
			d.dfs(1, `"/data" is damaged`, "restore", url)
			restored := harness.Hashes(d.T, d.cluster.Mount().Path("rest"))
			harness.SameTree(d.T, "the rest", harness.Hashes(d.T, d.mount.Path("rest")), restored)
		},
	}, func(t *testing.T, run func(desk)) {
		sub := d
		sub.T = t
		run(sub)
	})
	d.dfs(0, "repairing", "backup", url)
	d.dfs(0, "", "backup", "extract", url, "/", "out")
	d.wantTree(d.dir + "/out")
}

func failedListings(d desk) {
	s := targettest.S3(d.T, d.TempDir())
	proxy := s.Proxy()
	d, url := d.backedUpTo(s)
	d.dfs(0, "", "backup", url)
	proxy.Answer(firstRequests(1, "prefix=r%2Froots"), plainNotFound)
	d.dfs(0, `"number": 3`, "backup", "--json", url)
	proxy.Answer(firstRequests(1, ""), slowDown)
	d.dfs(0, "removed backup 1", "backup", "prune", "--keep", "2", url)
	proxy.Answer(firstRequests(1, "prefix=r%2Fpacks"), plainNotFound)
	d.dfs(0, "backup 3 of snapshot", "backup", "verify", url)
}

func bytesBelow(path string) (sum int64) {
	_ = filepath.Walk(path, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() { // files come and go
			sum += info.Size()
		}
		return nil
	})
	return sum
}

func cappedBucket(d desk) {
	s := targettest.S3(d.T, d.TempDir())
	proxy := s.Proxy()
	d, url := d.backedUpTo(s)
	fill := func(refusal targettest.Reply) {
		proxy.Answer(nil, nil)
		d.dfs(0, "", "backup", "--full", url)
		limit := bytesBelow(s.Dir + "/r")
		proxy.Answer(func(r *http.Request) bool {
			return r.Method == http.MethodPut && bytesBelow(s.Dir+"/r")+r.ContentLength > limit
		}, refusal)
		d.dfs(1, "is full", "backup", url)
	}
	fill(overLimit)
	d.dfs(0, "removed backup 1", "backup", "prune", "--keep", "1", url)
	d.dfs(0, "incremental", "backup", url)
	d.job(0, "endpoint is "+s.Env["AWS_ENDPOINT_URL"], fmt.Sprint("add j ", url, " --keep 1 --at ", laterToday()))
	fill(overQuota)
	d.job(0, "good backup", "run j")
}

func archivedPacks(d desk) {
	s := targettest.S3(d.T, d.TempDir())
	proxy := s.Proxy()
	d, url := d.backedUpTo(s)
	proxy.Answer(requests("GET .*/packs/"), inArchive)
	out := d.dfs(1, "DEEP_ARCHIVE", "backup", "verify", url) + d.dfs(1, "DEEP_ARCHIVE", "backup", "extract", url, "/", "out")
	out += d.dfs(0, "", "backup", "ls", url)
	if strings.Contains(out, "damaged") || strings.Contains(out, "AWS_") {
		d.Errorf("archived packs count as damaged, or the keys get the blame:\n%s", out)
	}
}

func oneConnection(d desk) {
	s := targettest.SFTP(d.T, d.TempDir(), "")
	s.LimitConnections(1)
	d, url := d.backedUpTo(s)
	d.dfs(0, "intact", "backup", "verify", url)
}

func mistypedTargets(d desk) {
	for _, text := range []string{"me@host/dfs", "sftp//host/x", "me@host:path"} {
		for _, line := range []string{"backup init %s", "backup %s", "backup job add j %s", "backup ls %s", "restore %s",
			"backup verify %s", "backup prune --keep 1 %s", "backup extract %s / out", "backup mount %s out"} {
			d.dfs(2, "write sftp://user@host/path", strings.Fields(fmt.Sprintf(line, text))...)
		}
	}
	if made := d.glob(d.dir + "/*"); len(made) > 0 {
		d.Errorf("refused commands have made %v", made)
	}
	d.dfs(0, "age1", "backup", "keygen", "me@host.key")
}
