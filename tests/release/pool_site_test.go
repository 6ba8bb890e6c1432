package release

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"dfs/admin"
	"dfs/pool/report"
)

// storageNode names a site's storage node and its configuration directory.
const storageNode = "store"

// repositories name a site's two repositories, and the job of each.
var repositories = []string{"plain", "encrypted"}

// The paths of a site's notification targets.
const hookPath, heartbeatPath = "/hook", "/heartbeat"

// inbox is the server of a site's notification targets.
type inbox struct {
	url    string
	bodies sync.Map // the last one for each path
}

func newInbox(t *testing.T, address string) *inbox {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	must(t, err)
	in := &inbox{url: "http://" + address}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: in, ReadTimeout: time.Minute}}
	server.Start()
	t.Cleanup(server.Close)
	return in
}

func (in *inbox) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	if body, err := io.ReadAll(r.Body); err == nil {
		in.bodies.Store(r.URL.Path, string(body))
	}
}

// last returns the body of the last request for a path.
func (in *inbox) last(t *testing.T, path string) string {
	t.Helper()
	body, ok := in.bodies.Load(path)
	if !ok {
		t.Fatalf("no request for %s has arrived", path)
	}
	return body.(string)
}

// notSoon returns a time of day at which no job of a running test becomes due.
func notSoon() string { return time.Now().Add(12 * time.Hour).Format("15:04") }

func (s *site) newDisk(node string) string {
	s.t.Helper()
	dir := s.path("disk-" + node)
	must(s.t, os.Mkdir(dir, 0o755))
	return dir
}

func (s *site) startStorageNode() {
	s.t.Helper()
	s.start(append([]string{"server", "--config", s.path(storageNode)}, s.nodeFlags...)...)
}

// enablePool makes a pool of the disks of addDisks.
func (s *site) enablePool(storageAddress string) {
	s.t.Helper()
	s.addDisks(storageAddress)
	s.run("pool enable --copies 2 --heal-after 1h")
}

// addDisks adds one disk to the first member, and one to a new storage node.
func (s *site) addDisks(storageAddress string) {
	s.t.Helper()
	s.run("disk add " + s.newDisk(siteNodes[0]))
	s.addStorageNode(storageAddress)
	s.waitDisks(2)
}

// addStorageNode starts a new storage node with one disk.
func (s *site) addStorageNode(address string) {
	s.t.Helper()
	s.run(fmt.Sprintf("join %s --no-start --config %s --id %[2]s --listen %s --disk %s",
		s.run("token create --role storage"), storageNode, address, s.newDisk(storageNode)))
	s.startStorageNode()
}

// waitDisks returns the pool's disks, once there are so many and all work.
func (s *site) waitDisks(count int) (disks []report.Disk) {
	s.t.Helper()
	s.poll(fmt.Sprint(count, " working disks"), func() bool {
		disks = nil
		for _, n := range query[admin.Pool](s, "pool status").Nodes {
			disks = append(disks, n.Disks...)
		}
		return len(disks) == count && !slices.ContainsFunc(disks, func(d report.Disk) bool { return d.State != report.OK })
	})
	return disks
}

func (s *site) runJobs() {
	s.t.Helper()
	for _, name := range repositories {
		s.run("backup job run " + name)
	}
}

// fillPool writes the expected tree in two steps. Each step ends with a snapshot and a run of both jobs.
// The second step adds a kept file, a quota with room on /dir, and a full quota on /dir/sub.
func (s *site) fillPool() {
	s.t.Helper()
	dir := s.mount(siteNodes[0])
	writeLargeFiles(s.t, dir)
	s.run("pool status --wait-idle")
	s.run("snapshot create early")
	s.run("backup init plain")
	s.run("backup init encrypted --recipient " + s.run("backup keygen backup.key"))
	s.run("backup job add plain plain --keep 2 --limit-rate 50M --at " + notSoon())
	s.run("backup job add encrypted encrypted --every 7d --at " + notSoon())
	s.runJobs()

	writeSmallChanges(s.t, dir)
	s.run("umount " + dir)
	s.run("pool keep /dir/size-70000")
	s.run("quota set /dir --size 1M")
	s.run("quota set /dir/sub --files 41")
	s.waitCounted()
	s.run("snapshot create late")
	s.runJobs()
	s.run("scrub")
}

// waitCounted returns the quotas, once their figures are final.
func (s *site) waitCounted() (quotas []admin.Quota) {
	s.t.Helper()
	s.poll("the quotas to be counted", func() bool {
		quotas = query[[]admin.Quota](s, "quota ls")
		return !slices.ContainsFunc(quotas, func(q admin.Quota) bool { return q.Counting })
	})
	return quotas
}

// subscribe adds a webhook and a heartbeat, and waits for the message about the full quota.
func (s *site) subscribe(in *inbox) {
	s.t.Helper()
	s.run("notify add --after 1s " + in.url + hookPath)
	s.run("notify add --heartbeat " + in.url + heartbeatPath)
	s.poll("a notification", s.hasNotified)
}

func (s *site) hasNotified() bool {
	s.t.Helper()
	targets := query[[]admin.NotifyTarget](s, "notify ls")
	return slices.ContainsFunc(targets, func(target admin.NotifyTarget) bool { return !target.Sent.IsZero() })
}

// backupNumbers lists a repository.
func (s *site) backupNumbers(target string) (numbers []int) {
	s.t.Helper()
	for _, backup := range query[[]struct{ Number int }](s, "backup ls "+target) {
		numbers = append(numbers, backup.Number)
	}
	return numbers
}

// checkExtract compares a file of the newest backup.
func (s *site) checkExtract(from, path string, want []byte) {
	s.t.Helper()
	out := filepath.Join(s.t.TempDir(), "out")
	s.run(fmt.Sprintf("backup extract %s %s %s", from, path, out))
	checkFile(s.t, out, want)
}
