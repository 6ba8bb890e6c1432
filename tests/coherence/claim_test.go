package coherence

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// claimStyle is a way to claim a job by renaming it. %d stands for the job's number.
type claimStyle struct {
	name     string
	from, to string
	isDir    bool
	isLinked bool // the job has a second name
	// byDescriptor: the call names its directories by descriptors, as mv does with a target directory.
	byDescriptor bool
}

var claimStyles = []claimStyle{
	{name: "same name", from: "new/%d", to: "cur/%d"},
	{name: "same name by descriptors", from: "new/%d", to: "cur/%d", byDescriptor: true},
	{name: "another name", from: "new/%d", to: "cur/%d.taken"},
	{name: "one directory", from: "new/%d", to: "new/%d.taken"},
	{name: "hard link", from: "new/%d", to: "cur/%d", isLinked: true},
	{name: "directory", from: "new/%d", to: "new/%d.taken", isDir: true},
	{name: "directory with the same name", from: "new/%d", to: "cur/%d", isDir: true},
}

// TestClaimByRename has two mounts rename each job at the same moment. Exactly one may see success.
func TestClaimByRename(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.FUSE, machine.Containers, machine.Program("setpriv"))
	withoutTrace := []string{"setpriv", "--bounding-set", "-sys_ptrace"}
	ownPIDs := []string{"unshare", "--pid", "--kill-child", "--mount-proc", "sh", "-c", `"$@"; exit`, "sh"}
	for _, kind := range []struct {
		name    string
		wrapper []string
		options string
	}{
		{"root", nil, "rw"},
		{"thin", nil, "via"},
		{"may not trace", withoutTrace, "rw"},
		{"thin and may not trace", withoutTrace, "via"},
		{"own pid namespace", ownPIDs, "rw"},
	} {
		t.Run(kind.name, func(t *testing.T) {
			// A cluster of its own, because the mounts are killed, and keep their locks.
			c := harness.Start(t, harness.Options{Nodes: 1, Args: []string{"--allow-ids", "all"}})
			c.WaitReady()
			roots := []string{mountThrough(t, c, kind.wrapper, kind.options), mountThrough(t, c, kind.wrapper, kind.options)}
			for _, style := range claimStyles {
				t.Run(style.name, func(t *testing.T) { style.race(t, roots, kind.name+", "+style.name) })
			}
		})
	}
}

// mountThrough starts a mount with a wrapper around its command, and returns a path to its root.
func mountThrough(t *testing.T, c *harness.Cluster, wrapper []string, options string) string {
	dir := t.TempDir()
	command := append(append([]string{"--mount"}, wrapper...), harness.Binary(t), "mount", "--foreground", "--lease", "2m",
		"-o", options, c.Addresses(), dir)
	process := harness.StartProcess(t, dir+".log", "unshare", command...)
	t.Cleanup(process.Kill)
	root := fmt.Sprintf("/proc/%d/root%s", process.PID(), dir)
	harness.Eventually(t, time.Minute, "the mount", func() bool { return unix.Access(root+"/.dfs", unix.F_OK) == nil })
	return root
}

func (s claimStyle) race(t *testing.T, roots []string, queue string) {
	const jobs = 100
	home := filepath.Join(roots[0], queue)
	must(t, os.MkdirAll(home+"/new", 0o777))
	must(t, os.Mkdir(home+"/cur", 0o777))
	for job := range jobs {
		s.submit(t, home, job)
	}
	var workers sync.WaitGroup
	start, results := make(chan int), make(chan error)
	for _, root := range roots {
		claim := s.claimer(t, filepath.Join(root, queue))
		workers.Go(func() {
			runtime.LockOSThread() // one task for all jobs
			for job := range start {
				results <- claim(job)
			}
		})
	}
	defer workers.Wait()
	defer close(start)
	for job := range jobs {
		start <- job
		start <- job
		if a, b := <-results, <-results; !s.isFair(a, b) && !s.isFair(b, a) {
			t.Errorf("job %d: the renames gave %v and %v", job, a, b)
		}
	}
}

// isFair allows ESTALE, because the kernel restarts a call only once.
func (claimStyle) isFair(winner, loser error) bool {
	return winner == nil && (loser == unix.ENOENT || loser == unix.ESTALE)
}

func (s claimStyle) submit(t *testing.T, home string, job int) {
	path := filepath.Join(home, fmt.Sprintf(s.from, job))
	if s.isDir {
		must(t, os.Mkdir(path, 0o777))
		return
	}
	expect.WriteFile(t, path, "")
	if s.isLinked {
		must(t, os.Link(path, fmt.Sprint(home, "/", job)))
	}
}

func (s claimStyle) claimer(t *testing.T, home string) func(job int) error {
	if s.byDescriptor {
		from := openUntilEnd(t, filepath.Join(home, filepath.Dir(s.from)), unix.O_PATH)
		to := openUntilEnd(t, filepath.Join(home, filepath.Dir(s.to)), unix.O_PATH)
		return func(job int) error {
			return unix.Renameat(from, fmt.Sprintf(filepath.Base(s.from), job), to, fmt.Sprintf(filepath.Base(s.to), job))
		}
	}
	dir := openUntilEnd(t, home, unix.O_PATH)
	return func(job int) error { return unix.Renameat(dir, fmt.Sprintf(s.from, job), dir, fmt.Sprintf(s.to, job)) }
}
