package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"dfs/internal/client/config"
	"dfs/tests/support/expect"
)

// withoutCluster hides this machine's configuration from the test.
func withoutCluster(t *testing.T) {
	t.Setenv(config.Variable, config.None)
	t.Setenv(clusterVariable, "")
}

// withConfiguration gives the test the configuration of a node that does not run, and returns what dfs init printed.
func withConfiguration(t *testing.T) string {
	withoutCluster(t)
	t.Setenv(config.Variable, t.TempDir())
	return printedBy(t, "init", "--no-start", "--listen", "127.0.0.1")
}

// listedIn returns the commands that a screen of the help lists.
func listedIn(screen string) (names []string) {
	for _, m := range regexp.MustCompile(`(?m)^  ([a-z][a-z-]*)  `).FindAllStringSubmatch(screen, -1) {
		names = append(names, m[1])
	}
	return names
}

// checkNamedCommands fails if text names a command or a flag that dfs lacks. It returns how many commands text names.
func checkNamedCommands(t *testing.T, text string) int {
	t.Helper()
	root := newRoot()
	lines := regexp.MustCompile(`(?:^|[^/])(dfs [a-z][^#,.:;?)\n]*)`).FindAllStringSubmatch(text, -1)
	for _, match := range lines {
		line := match[1]
		c, rest, err := root.Find(strings.Fields(line)[1:])
		expect.NoError(t, err)
		c.InitDefaultHelpFlag()
		namesGroup := isGroup(c) || c.Name() == "help"
		if namesGroup && !slices.Contains(rest, "--help") {
			t.Errorf("%q is no command", line)
		}
		if err := c.ParseFlags(rest); err != nil {
			t.Errorf("%q: %v", line, err)
		}
	}
	return len(lines)
}

func TestTheHelpBeginsWithOneBoxAndIsShort(t *testing.T) {
	help := printedBy(t, "--help")
	expect.Match(t, `^[^\n]*one box`, help)
	expect.Match(t, `^[^:]*: +sudo dfs setup\n`, help)
	expect.Contains(t, help, "dfs help all", "dfs help recover", "--version")
	var want []string
	for _, section := range everydayCommands() {
		want = append(want, section.names...)
	}
	if got := listedIn(help); !slices.Equal(got, want) || len(got) > 22 {
		t.Errorf("dfs --help lists %q, want %q and at most 22", got, want)
	}
	for _, line := range []string{"-h", "help"} {
		if got := printedBy(t, line); got != help {
			t.Errorf("dfs %s differs from dfs --help:\n%s", line, got)
		}
	}
}

func TestHelpAllCompletionAndTheManualHaveEveryCommand(t *testing.T) {
	all, completions := listedIn(printedBy(t, "help", "all")), printedBy(t, "__complete", "")
	root := newRoot()
	for _, c := range documentedCommands(root) {
		if !slices.Contains(all, c.Name()) {
			t.Errorf("dfs help all lacks %s", c.Name())
		}
		expect.Match(t, "(?m)^"+c.Name()+"\t", completions)
		expect.Contains(t, manPage(root), manReference(c))
	}
	expect.Contains(t, strings.Join(all, " "), "salvage", "completion", "version")
	expect.Contains(t, printedBy(t, "__complete", "help", ""), "all\t", "recover\t", "salvage\t")
	expect.Contains(t, printedBy(t, "help", "node", "recover"), "--cut-log")
}

func TestTheHelpFitsEightyColumns(t *testing.T) {
	for _, command := range []string{"--help", "help all", "help recover"} {
		for line := range strings.SplitSeq(printedBy(t, strings.Fields(command)...), "\n") {
			if utf8.RuneCountInString(line) > 80 {
				t.Errorf("dfs %s has the long line %q", command, line)
			}
		}
	}
}

func TestTheHelpShowsOnlyTheNameOfASwitch(t *testing.T) {
	for _, line := range []string{"--help", "backup prune --help", "help backup prune", "user ls --help", "user"} {
		if help := printedBy(t, strings.Fields(line)...); strings.Contains(help, "[=") || !strings.Contains(help, "--help  ") {
			t.Errorf("dfs %s:\n%s", line, help)
		}
	}
}

func TestHelpRecoverNamesRealCommands(t *testing.T) {
	withoutCluster(t)
	help := printedBy(t, "help", "recover")
	if n := checkNamedCommands(t, help); n < 30 {
		t.Errorf("only %d commands are found in:\n%s", n, help)
	}
	for _, m := range regexp.MustCompile(`(?m)^    dfs ([^#\n]*)`).FindAllStringSubmatch(help, -1) {
		c, rest, _ := newRoot().Find(strings.Fields(m[1]))
		if !c.HasParent() {
			continue // checkNamedCommands has judged it
		}
		expect.NoError(t, c.ParseFlags(rest))
		if err := c.ValidateArgs(c.Flags().Args()); err != nil {
			t.Errorf("dfs %s: %v", m[1], err)
		}
	}
	if got := printedBy(t, "help", "repair"); got != help {
		t.Errorf("dfs help repair prints:\n%s", got)
	}
}

func TestUsageLinesHaveTheClusterOnlyWithoutAConfiguration(t *testing.T) {
	lines := [][]string{{"quota", "set", "--help"}, {"help", "quota", "set"}, {"quota", "set"}}
	withoutCluster(t)
	for _, line := range lines {
		expect.Contains(t, printedBy(t, line...), "dfs quota set [CLUSTER] PATH [flags]")
	}
	withConfiguration(t)
	for _, line := range lines {
		expect.Contains(t, printedBy(t, line...), "dfs quota set PATH [flags]")
	}
	var visit func(*cobra.Command)
	visit = func(parent *cobra.Command) {
		for _, c := range parent.Commands() {
			if help := printedBy(t, append(strings.Fields(c.CommandPath())[1:], "--help")...); strings.Contains(help, "[CLUSTER") {
				t.Errorf("%s --help prints:\n%s", c.CommandPath(), help)
			}
			visit(c)
		}
	}
	visit(newRoot())
}
