package release

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// site is a directory with all that an operator keeps: the configurations and data of TLS nodes, logins and backups.
// Commands run in that directory.
type site struct {
	t           *testing.T
	binary, dir string
	env         []string // further variables for commands
	input       string   // their standard input
	nodeFlags   []string // for each dfs server
	processEnv  []string // further variables for nodes and mounts
	processes   []*harness.Process
}

// siteNodes name the nodes and their configuration directories. Commands use the first node's by default.
var siteNodes = []string{"a", "b", "c"}

func newSite(t *testing.T, binary string) *site { return &site{t: t, binary: binary, dir: t.TempDir()} }

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

// password is that of every account that has one.
const password = "correct horse"

// try runs a command line, which is split at spaces.
func (s *site) try(line string) (string, error) {
	if strings.Contains(line, "--password-stdin") {
		return s.tryWithInput(line, password+"\n")
	}
	return s.tryWithInput(line, s.input)
}

func (s *site) tryWithInput(line, input string) (string, error) {
	args := []string{"DFS_CONFIG=" + s.path(siteNodes[0]), "timeout", "2m", s.binary}
	cmd := exec.Command("env", slices.Concat(s.env, args, strings.Fields(line))...)
	cmd.Dir = s.dir
	if input != "" {
		cmd.Stdin = strings.NewReader(input)
	}
	return outputOf(cmd)
}

func (s *site) run(line string) string {
	s.t.Helper()
	out, err := s.try(line)
	must(s.t, err)
	return strings.TrimSpace(out)
}

func (s *site) runAll(lines ...string) {
	s.t.Helper()
	for _, line := range lines {
		s.run(line)
	}
}

// query runs a command line with --json.
func query[T any](s *site, line string) (result T) {
	s.t.Helper()
	must(s.t, json.Unmarshal([]byte(s.run(line+" --json")), &result))
	return result
}

// start returns the path of the file with the output of the process.
func (s *site) start(args ...string) (log string) {
	s.t.Helper()
	log = filepath.Join(s.t.TempDir(), "log")
	process := harness.StartProcess(s.t, log, "env", slices.Concat(s.processEnv, []string{s.binary}, args)...)
	s.processes = append(s.processes, process)
	s.t.Cleanup(process.Kill)
	s.t.Cleanup(func() {
		if tier.Unsuccessful(s.t) {
			s.t.Logf("the log of dfs %s ends with:\n%s", strings.Join(args, " "), harness.Tail(log, 20))
		}
	})
	return log
}

func (s *site) startNodes(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.start(append([]string{"server", "--config", s.path(name), "--capacity", "1G"}, slices.Concat(smallLog, s.nodeFlags)...)...)
	}
}

// end kills the first node, and stops all other processes.
func (s *site) end() {
	s.processes[0].Kill()
	for _, p := range s.processes[1:] {
		p.Stop()
	}
}

// found makes a cluster with one node at each address.
func (s *site) found(addresses ...string) {
	s.t.Helper()
	for i, address := range addresses {
		name, command := siteNodes[i], "init"
		if i > 0 {
			command = "join " + s.run("token create --role node")
		}
		s.run(fmt.Sprintf("%s --no-start --config %s --id %s --listen %s", command, name, name, address))
		s.startNodes(name)
		s.waitVoters(i + 1)
	}
	s.run("snapshot schedule --hourly 0 --daily 0 --weekly 0") // as in a cluster that a release has founded
	s.waitHealthy()
}

func (s *site) waitVoters(count int) {
	s.t.Helper()
	s.poll(fmt.Sprint(count, " nodes to vote"), func() bool {
		out, _ := s.try("status --json") // fails until there is a leader
		return strings.Count(out, `"voter": true`) == count
	})
}

func (s *site) poll(what string, ok func() bool) {
	s.t.Helper()
	harness.Eventually(s.t, 2*time.Minute, what, ok)
}

func (s *site) waitHealthy() {
	s.t.Helper()
	s.run("status --wait-healthy")
}

// mount returns a new mount point of the cluster, for the named configuration.
func (s *site) mount(config string, flags ...string) string {
	s.t.Helper()
	machine.Need(s.t, machine.FUSE)
	dir := s.t.TempDir()
	s.start(append([]string{"mount", "--foreground", "--config", s.path(config), dir}, flags...)...)
	s.t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }) // fails if the test has unmounted
	harness.Eventually(s.t, time.Minute, "the mount at "+dir, func() bool { return harness.Mounted(dir) })
	return dir
}

// recipient returns the public key of the encrypted backups.
func (s *site) recipient() string {
	s.t.Helper()
	text, err := os.ReadFile(s.path("backup.pub"))
	must(s.t, err)
	return string(text)
}

// addToChains adds a backup to the plain and to the encrypted chain.
func (s *site) addToChains() {
	s.t.Helper()
	dfs := func(args ...string) (string, error) { return s.try(strings.Join(args, " ")) }
	testcluster.AddToChain(s.t, dfs, s.path("plain"))
	testcluster.AddToChain(s.t, dfs, s.path("encrypted"), "--recipient", s.recipient())
}

// fill makes logins, and writes the expected tree in two steps. Each step ends with a snapshot and backups.
func (s *site) fill() {
	s.t.Helper()
	s.run("login --config desk --name desk " + s.run("token create --role mount"))
	s.run("login --config guest --name guest " + s.run("token create --role client --uid 0 --subtree /dir --read-only"))
	s.run("login --config stolen --name stolen " + s.run("token create --role admin"))
	s.run("cert revoke admin@stolen")
	must(s.t, os.WriteFile(s.path("backup.pub"), []byte(s.run("backup keygen backup.key")), 0o644))
	dir := s.mount("desk")
	writeLargeFiles(s.t, dir)
	s.run("snapshot create early")
	s.addToChains()
	writeSmallChanges(s.t, dir)
	s.run("snapshot create late")
	s.addToChains()
	s.run("snapshot schedule --weekly 2")
	s.run("umount " + dir)
}
