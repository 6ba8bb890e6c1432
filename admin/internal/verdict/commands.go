package verdict

import (
	"fmt"
	"strings"
	"time"

	"dfs/internal/base/advice"
	"dfs/internal/base/escape"
	"dfs/internal/client/backupjob"
)

const joinWithToken = "dfs join, after dfs token create --role node"

// Commands builds the commands that advice suggests for one cluster.
type Commands struct {
	Seeds []string // the addresses that the client was given
	TLS   bool     // the nodes have certificates
}

// Line returns "dfs", the command, the flag that names a plain cluster, and the operands that must come last.
// The caller quotes its words for the shell.
func (c Commands) Line(command string, operands ...string) string {
	words := []string{"dfs", command}
	if !c.TLS {
		words = append(words, "-c", c.addresses())
	}
	return strings.Join(append(words, operands...), " ")
}

// memberLine is Line for a repair of the member list. It names the addresses with TLS too, because the configured ones
// may be those that are being repaired.
func (c Commands) memberLine(command string, operands ...string) string {
	return Commands{Seeds: c.Seeds}.Line(command, operands...)
}

func (c Commands) addresses() string { return advice.Addresses(c.Seeds) }

// Move returns the command that records the seeds as the members' new addresses.
func (c Commands) Move() string { return "dfs node move " + c.addresses() }

// Join says how to start a new node.
func (c Commands) Join(id string) string {
	if c.TLS {
		return joinWithToken
	}
	return "dfs server --id " + id + " --join " + c.addresses()
}

// addDisk returns the command for the machine of a node. Only a configuration can tell dfs which node runs there.
func (c Commands) addDisk(node, dir string) string {
	command := "disk add " + escape.ShellWord(dir)
	if !c.TLS {
		command += " --node " + node
	}
	return c.Line(command)
}

// setUp returns the command for a gap that needs the owner's choices. dfs setup asks for them, but it manages no plain
// cluster. There the reader fills in the capitals of byHand.
func (c Commands) setUp(byHand string) string {
	if c.TLS {
		return "sudo dfs setup"
	}
	return c.Line(byHand)
}

func (c Commands) waitHealthy() string { return c.memberLine("status --wait-healthy") }

func (c Commands) resumePool() string { return c.Line("fsck") + ", and then " + c.Line("pool resume") }

func (c Commands) runJob(name string) string {
	return c.Line("backup job run " + escape.ShellWord(name))
}

// addJob returns the command that adds a job again, with the settings that it has.
func (c Commands) addJob(j backupjob.Job) string {
	words := []string{"backup job add", "--node", j.Node, "--every", everyText(j.Every())}
	for _, flag := range [][2]string{
		{"--at", j.At},
		{"--keep", fmt.Sprint(j.Keep.Last)},
		{"--keep-daily", fmt.Sprint(j.Keep.Daily)},
		{"--keep-weekly", fmt.Sprint(j.Keep.Weekly)},
		{"--keep-monthly", fmt.Sprint(j.Keep.Monthly)},
		{"--keep-yearly", fmt.Sprint(j.Keep.Yearly)},
		{"--limit-rate", fmt.Sprint(j.BytesPerSecond)},
		{"--read-back", string(j.ReadBack)},
	} {
		if value := flag[1]; value != "" && value != "0" {
			words = append(words, flag[0], value)
		}
	}
	if j.AllowForeign {
		words = append(words, "--allow-foreign")
	}
	return c.Line(strings.Join(words, " "), escape.ShellWord(j.Name), escape.ShellWord(j.Target))
}

// everyText is the value of --every.
func everyText(every time.Duration) string {
	if every%day == 0 {
		return fmt.Sprintf("%dd", every/day)
	}
	return every.String()
}

// needsDashes reports whether a snapshot's name might be taken for a flag or for the cluster.
func needsDashes(name string) bool {
	return strings.HasPrefix(name, "-") || strings.Contains(name, ":")
}

// beforeRemoval accompanies all advice to remove snapshots. name is one of them, or a placeholder.
func (c Commands) beforeRemoval(name string) string {
	operands := []string{escape.ShellWord(name)}
	if needsDashes(name) {
		operands = []string{"--", escape.ShellWord(name)}
	}
	return "a snapshot may have the only copy of removed or overwritten files, so list those (- and M) for each " +
		"before you remove it, as in: " + c.Line("snapshot diff", operands...)
}

// removeSnapshots gives a command of its own to each name that needsDashes.
func (c Commands) removeSnapshots(names []string) (commands []string) {
	var plain []string
	for _, name := range names {
		if needsDashes(name) {
			commands = append(commands, c.Line("snapshot rm", "--", escape.ShellWord(name)))
		} else {
			plain = append(plain, escape.ShellWord(name))
		}
	}
	if len(plain) > 0 {
		commands = append(commands, c.Line("snapshot rm", plain...))
	}
	return commands
}
