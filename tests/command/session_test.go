package command

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/admin"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

func awaitMatch(t *testing.T, log, pattern string) {
	t.Helper()
	re := regexp.MustCompile(pattern)
	harness.Eventually(t, time.Minute, "a line "+pattern+" in "+log, func() bool { return re.MatchString(harness.Tail(log, 1000)) })
}

func sessionOf(t *testing.T, c *harness.Cluster, m *harness.Mount) admin.Session {
	t.Helper()
	list := decoded[[]admin.Session](t, c.Run("session", "ls", "--json", c.Addresses()))
	if i := slices.IndexFunc(list, func(s admin.Session) bool { return s.PID == m.Process().PID() && s.MountPoint == m.Dir }); i >= 0 {
		return list[i]
	}
	return admin.Session{}
}

func TestStuckLockHolderIsNamed(t *testing.T) {
	tier.Long(t)
	c := harness.Start(t, harness.Options{})
	holder, waiter := c.Mount("--lease", "2min"), c.Mount("--quorum-wait", "3s")
	const name = "led\x1b[2Jger\n"

	t.Run("stepdown keeps the sessions", func(t *testing.T) {
		before, next := sessionOf(t, c, holder), c.Followers()[0]
		want(t, "stepdown", dfs(t, "", nil, "node", "stepdown", "--to", next.ID, c.Addresses()), 0, "node "+next.ID+" is the leader")
		want(t, "an unknown voter", dfs(t, "", nil, "node", "stepdown", "--to", "z", c.Addresses()), 1, "the voters are")
		harness.Eventually(t, time.Minute, "the mount reports to the new leader", func() bool {
			s := sessionOf(t, c, holder)
			return s.ID == before.ID && s.Usage != nil && s.Version != "" && s.Lease == 2*time.Minute
		})
	})

	t.Run("evict", func(t *testing.T) {
		want(t, "no number", dfs(t, "", nil, "session", "evict", c.Addresses(), "desk"), 2, "such as 7")
		want(t, "no such session", dfs(t, "", nil, "session", "evict", c.Addresses(), "999"), 1, "there is no session 999")
		victim := c.Mount("--lease", "3s")
		f, err := os.Create(victim.Path("guard"))
		must(t, err)
		defer f.Close()
		must(t, syscall.Flock(int(f.Fd()), syscall.LOCK_EX))
		harness.Eventually(t, time.Minute, "the flock is listed", func() bool {
			return strings.Contains(c.Run("lock", "ls", c.Addresses()), "file lock on /guard")
		})
		id := fmt.Sprint(sessionOf(t, c, victim).ID)
		want(t, "evict", dfs(t, "", nil, "session", "evict", c.Addresses(), id), 0, "is evicted")
		if list := c.Run("lock", "ls", c.Addresses()); strings.Contains(list, "file lock on") {
			t.Errorf("after the eviction:\n%s", list)
		}
		awaitMatch(t, c.WaitLeader().Log, `evicting a session.* session=`+id+` .*by="the client at 127`)
		awaitMatch(t, victim.Log, "evicted by the client at 127")
		must(t, os.WriteFile(victim.Path("afterwards"), nil, 0o644))
	})

	must(t, os.MkdirAll(holder.Path("books", "old"), 0o755))
	must(t, os.WriteFile(holder.Path("books", "old", name), []byte("1"), 0o644))
	_, err := os.ReadFile(waiter.Path("books", "old", name))
	must(t, err)
	must(t, os.WriteFile(holder.Path("books", "old", name), []byte("2"), 0o644))
	client := regexp.QuoteMeta(fmt.Sprintf("%s (pid %d)", holder.Dir, holder.Process().PID()))

	// The holder keeps its session until it has ignored the revoke for 30 s.
	holder.Process().Signal(syscall.SIGSTOP)
	defer holder.Kill()
	if _, err := os.ReadFile(waiter.Path("books", "old", name)); err == nil {
		t.Fatal("a read succeeded without the lock")
	}
	awaitMatch(t, waiter.Log, `an operation failed.*is held by session \d+ .*`+client)
	if log := harness.Tail(waiter.Log, 1000); strings.Contains(log, "majority") {
		t.Errorf("the log blames the nodes:\n%s", log)
	}
	listed := func(state string) func() bool {
		row := regexp.MustCompile(`/books/old/led\\x1b\[2Jger\\n \(inode \d+\) +holder +exclusive .* ` + state + ` .*` + client)
		return func() bool { return row.MatchString(c.Run("lock", "ls", c.Addresses())) }
	}
	harness.Eventually(t, 15*time.Second, "lock ls names the stopped holder", listed("unresponsive"))
	holder.Kill()
	harness.Eventually(t, 15*time.Second, "lock ls names the dead holder", listed("disconnected"))
}

func TestSessionsWithCertificates(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.FUSE)
	s := startSecureSite(t)
	s.login("mount")
	s.login("monitor")
	mnt, log := s.mountPoint("mnt"), s.path("mount.log")
	mount := harness.StartProcess(t, log, harness.Binary(t), "mount", "--foreground", "--config", s.path("mount"),
		"--lease", "3s", "--quorum-wait", "3s", mnt)
	t.Cleanup(mount.Kill)
	harness.Eventually(t, time.Minute, "the mount", func() bool { return harness.Mounted(mnt) })

	f, err := os.Create(filepath.Join(mnt, "secret"))
	must(t, err)
	defer f.Close()
	must(t, syscall.Flock(int(f.Fd()), syscall.LOCK_EX))
	harness.Eventually(t, time.Minute, "an admin sees the path", func() bool {
		return strings.Contains(s.on("a", "lock", "ls").out, "/secret")
	})
	r := s.on("monitor", "lock", "ls", "--json")
	if r.code != 0 || !strings.Contains(r.out, `"file"`) || strings.Contains(r.out+r.errors, "secret") {
		t.Errorf("a monitor's list: %+v", r)
	}
	want(t, "session ls as a monitor", s.on("monitor", "session", "ls"), 0, mnt)
	want(t, "evict as a monitor", s.on("monitor", "session", "evict", "1"), 1, "needs the role admin")
	want(t, "stepdown of the only node", s.on("a", "node", "stepdown"), 1, "the only voter")

	for _, cert := range decoded[[]admin.Certificate](t, s.on("a", "cert", "ls", "--json").out) {
		if cert.Role == "mount" {
			want(t, "revoke", s.on("a", "cert", "revoke", cert.Name), 0, "is revoked")
		}
	}
	awaitMatch(t, log, "the lease has expired")
	harness.Eventually(t, time.Minute, "a failed call names the revocation", func() bool {
		_, err := os.Stat(filepath.Join(mnt, "missing"))
		return err != nil && regexp.MustCompile("an operation failed.*refuses this client.*is revoked").MatchString(harness.Tail(log, 100))
	})
}
