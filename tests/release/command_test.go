package release

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
)

// checkBinary compares the facts of this build's binary with those recorded from the promised release's binary.
func checkBinary(t *testing.T, name string, facts func(t *testing.T, binary string) []string) {
	t.Helper()
	released := recorded(t, promised.Version+"/"+name, func() (released []string) {
		recordApart(t, func(t *testing.T) { released = facts(t, promised.Binary(t)) })
		return released
	})
	checkPromised(t, released, facts(t, harness.Binary(t)))
}

// run runs dfs in an empty directory, without a cluster in its environment, and returns its output and exit code.
func run(t *testing.T, binary string, args ...string) (string, int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Dir = t.TempDir()
	cmd.Env = append(cmd.Environ(), "DFS_CLUSTER=")
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || !cmd.ProcessState.Exited() {
		t.Fatalf("dfs %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

func TestCommandsAndFlags(t *testing.T) {
	t.Parallel()
	checkBinary(t, "flags.txt", func(t *testing.T, binary string) []string { return commandFacts(t, binary, nil) })
}

var (
	subcommandLine = regexp.MustCompile(`(?m)^([a-z][\w-]*)\t`)
	flagLine       = regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[\w-]+)( \S+)?  .*?(?:\(default "?([^$"]\S*?)"?\))?$`)
)

// hiddenFlags are the flags that --help does not list.
var hiddenFlags = map[string][]string{
	"dfs server": {"--debug-listen=127.0.0.1:0"},
	"dfs mount":  {"--debug-listen=127.0.0.1:0", "--sloppy"},
}

// commandFacts describes a command and its subcommands from their help. It leaves out a flag's type, because a flag
// may come to accept more forms.
func commandFacts(t *testing.T, binary string, path []string) []string {
	t.Helper()
	name := strings.Join(append([]string{"dfs"}, path...), " ")
	facts := []string{name + ": command"}
	help, _ := run(t, binary, slices.Concat(path, []string{"--help"})...)
	_, flags, _ := strings.Cut(help, "\nFlags:\n")
	for _, m := range flagLine.FindAllStringSubmatch(flags, -1) {
		short, subject, takesValue, byDefault := m[1], name+" "+m[2]+": ", m[3] != "", m[4]
		facts = append(facts, subject+map[bool]string{true: "takes a value", false: "takes no value"}[takesValue])
		if short != "" {
			facts = append(facts, subject+"short form "+short)
		}
		if d, err := time.ParseDuration(byDefault); err == nil {
			byDefault = d.String()
		}
		if byDefault != "" && byDefault != "-1" { // -1 stands for "no limit", which help need not show
			facts = append(facts, subject+"default "+byDefault)
		}
	}
	for _, flag := range hiddenFlags[name] {
		_, code := run(t, binary, slices.Concat(path, []string{flag, "--help"})...)
		facts = append(facts, fmt.Sprintf("%s %s: with --help, exit code %d", name, flag, code))
	}
	completions, _ := run(t, binary, slices.Concat([]string{"__complete"}, path, []string{""})...)
	for _, m := range subcommandLine.FindAllStringSubmatch(completions, -1) {
		if m[1] != "help" { // its completions are all other commands
			facts = append(facts, commandFacts(t, binary, slices.Concat(path, m[1:]))...)
		}
	}
	return facts
}

// startWith starts a cluster whose nodes and commands use binary.
func startWith(t *testing.T, binary string, nodes int, args ...string) *harness.Cluster {
	t.Helper()
	return harness.Start(t, harness.Options{
		Nodes: nodes, Args: append([]string{"--allow-ids", "all"}, args...),
		Prepare: func(c *harness.Cluster) { c.UseBinary(binary) },
	})
}

// commandLines run in order. UP stands for a running node, and DOWN for an address at which nothing listens.
var commandLines = []string{
	"version", "--version", "no-such-command", "status --no-such-flag", "status", "server", "mount UP", "ls /",
	"status UP", "status --json UP", "node ls -c UP", "fsck UP", "scrub UP", "compare UP",
	"mkdir -c UP /d", "mkdir -c UP /d", "mkdir -c UP -p /d/e", "write -c UP /d/f", "write -c UP --exclusive /d/f",
	"open -c UP --flags rw,creat,excl --mode 0600 /d/g", "open -c UP --flags no-such-flag /d/g",
	"read -c UP --length -1 /d/f", "write -c UP --length -1 /d/f",
	"read -c UP --offset 1 --length 2 /d/f", "read -c UP /missing", "stat -c UP /d/f", "stat -c UP /missing",
	"ls -c UP -l /d", "cp -c UP dfs:/d/f copy", "cp -c UP missing dfs:/d", "mv -c UP /d/f /d/h", "shell -c UP",
	"rm -c UP /d", "rm -c UP -r /d", "node remove -c UP a", "node remove -c UP no-such-node", "umount .",
	"ls -c DOWN --wait 100ms /", "mount --foreground --wait 100ms DOWN .",
	// A missing mount point fails with 1 after the options were accepted. An unknown option fails with 2.
	"mount -f -o no-such-option UP missing",
	"mount -f -o ro,nosuid,nodev,noexec,noatime,nodiratime,sync,dirsync UP missing",
	"mount -f -o rw,suid,dev,exec,atime,relatime,diratime,lazytime,nolazytime,async UP missing",
	"mount -f -o auto,noauto,user,nouser,users,nofail,_netdev,defaults,allow_other,default_permissions UP missing",
	"mount -f -o cache=1G,lease=5s,quorum-wait=0,wait=1m30s,stuck-after=1h,log=log,x-any,comment=any UP missing",
	"mount -f -o via UP missing",
	"mount -f -o blkdev,cache-blocks=256,config=none,discard-unsent,end-on-fence,idmap,notify,only-me UP missing",
	"mount -f -o allow-suid,allow-dev,http=127.0.0.1:0,log-format=json,log-level=debug,trace,tree-name=.tree UP missing",
	"mount -f -o subdir=/ UP missing", "mount -f -o via,shared-mmap UP missing", "mount -f -o blkdev=false UP missing",
}

func TestExitCodes(t *testing.T) {
	t.Parallel()
	checkBinary(t, "exitcodes.txt", func(t *testing.T, binary string) (facts []string) {
		addresses := strings.NewReplacer("UP", startWith(t, binary, 1).Addresses(), "DOWN", harness.FreeAddress(t))
		seen := map[string]bool{}
		for _, line := range commandLines {
			_, code := run(t, binary, strings.Fields(addresses.Replace(line))...)
			if seen[line] {
				line += " (repeated)"
			}
			seen[line] = true
			facts = append(facts, fmt.Sprintf("dfs %s: %d", line, code))
		}
		return facts
	})
}

// TestStatus covers the JSON fields and the exit codes of dfs status while three nodes fail one by one.
func TestStatus(t *testing.T) {
	t.Parallel()
	checkBinary(t, "status.txt", func(t *testing.T, binary string) (facts []string) {
		c := startWith(t, binary, 3)
		c.WaitReady()
		leader, followers := c.WaitLeader(), c.Followers()
		for down := range 3 {
			if down > 0 {
				followers[down-1].Kill()
			}
			if down == 2 {
				harness.Eventually(t, time.Minute, "the leader to step down", func() bool { return c.StatusOf(leader).Role != "leader" })
			}
			for _, command := range []string{"status", "status --json"} {
				_, code := run(t, binary, append(strings.Fields(command), c.Addresses())...)
				facts = append(facts, fmt.Sprintf("dfs %s with %d of 3 nodes down: exit code %d", command, down, code))
			}
			if down < 2 {
				var status any
				must(t, json.Unmarshal([]byte(c.Run("status", "--json")), &status))
				facts = append(facts, jsonFacts("", status)...)
			}
		}
		return facts
	})
}

// occasionalFields have a value or not depending on the machine and its load. TestGoAPI covers their types.
var occasionalFields = []string{
	"warnings", "limited_by", "model", "serial", "drive_unknown", "erasable_bytes", "unmirrored_drive", "shares_drive_with",
}

// jsonFacts lists the path and the kind of every value in a decoded document.
func jsonFacts(path string, value any) (facts []string) {
	switch value := value.(type) {
	case map[string]any:
		for key, v := range value {
			if !slices.Contains(occasionalFields, key) {
				facts = append(facts, jsonFacts(path+"."+key, v)...)
			}
		}
	case []any:
		for _, v := range value {
			facts = append(facts, jsonFacts(path+"[]", v)...)
		}
	case float64:
		facts = append(facts, path+": number")
	case string, bool:
		facts = append(facts, fmt.Sprintf("%s: %T", path, value))
	}
	return facts
}
