package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/internal/base/manual"
)

// helpColumns is the width of dfs --help and of the topics of dfs help.
const helpColumns = 80

const rootHelp = `dfs turns the disks of one box into a file system that survives a dead disk and
undoes a deletion. It grows to several boxes, and any number of machines can
mount it. What one mount writes, every other mount reads at once.

  Set up this box:               sudo dfs setup
  Add a box or a desktop:        sudo dfs setup -
  Get files or a box back:       dfs help recover
  Try it, without spare disks:   dfs dev ./mnt`

// helpSection is a heading of the help, and the names of the commands below it.
type helpSection struct {
	title string
	names []string
}

// everydayCommands are what dfs --help lists. The others are not hidden, so completion and the man pages have them.
func everydayCommands() []helpSection {
	return []helpSection{
		{"Set up:", []string{"setup", "token", "mount", "umount", "user", "share"}},
		{"Watch:", []string{"status", "console", "notify", "doctor"}},
		{"Protect files:", []string{"snapshot", "backup", "restore"}},
		{"Manage space:", []string{"disk", "pool", "du", "quota"}},
		{"Maintain the boxes:", []string{"node", "unlock", "upgrade"}},
	}
}

// allCommands lists every command in its group.
func allCommands(root *cobra.Command) (sections []helpSection) {
	for _, group := range slices.Concat(root.Groups(), []*cobra.Group{{Title: "Others:"}}) {
		section := helpSection{title: group.Title}
		for _, c := range documentedCommands(root) {
			if c.GroupID == group.ID {
				section.names = append(section.names, c.Name())
			}
		}
		sections = append(sections, section)
	}
	return sections
}

// addHelp shortens the help of root, and adds the topics of dfs help.
func addHelp(root *cobra.Command) {
	const more = "A command's flags and examples:  dfs COMMAND --help\n"
	cobraHelp := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		c.Flags().VisitAll(shortenBool)
		if c != root {
			c.Use = omitCluster(c, c.Use)
			cobraHelp(c, args)
			return
		}
		_, _ = fmt.Fprintf(c.OutOrStdout(), "%s\n\n%sFlags:\n%s\nAll commands:                    dfs help all\n%s",
			c.Long, listCommands(root, everydayCommands()), c.LocalFlags().FlagUsages(), more)
		_, _ = fmt.Fprintf(c.OutOrStdout(), "The manual begins at:            %s\n", manual.Place{Guide: "start.md"})
	})
	root.InitDefaultHelpCmd()
	subcommand(root, "help").AddCommand(
		&cobra.Command{Use: "all", Short: "list all commands", RunE: func(c *cobra.Command, _ []string) error {
			return say(c, listCommands(root, allCommands(root))+more)
		}},
		&cobra.Command{Use: "recover", Short: "find the command for what has happened",
			Aliases: []string{"recovery", "repair", "rescue", "undelete"},
			RunE:    func(c *cobra.Command, _ []string) error { return say(c, recoverHelp()) }})
}

// bareBool wraps the value of a boolean flag, so that pflag's help does not append "[=true|false]" to its name.
type bareBool struct{ pflag.Value }

func (bareBool) Type() string     { return "boolfunc" }
func (bareBool) IsBoolFlag() bool { return true }

func shortenBool(f *pflag.Flag) {
	if f.Value.Type() == "bool" {
		f.Value = bareBool{f.Value}
	}
}

// subcommand returns the command of that name below parent, or nil.
func subcommand(parent *cobra.Command, name string) *cobra.Command {
	for _, c := range parent.Commands() {
		if c.Name() == name {
			return c
		}
	}
	return nil
}

// listCommands prints each command with its summary, and an empty line after each section.
func listCommands(root *cobra.Command, sections []helpSection) string {
	width := 0
	for _, section := range sections {
		for _, name := range section.names {
			width = max(width, len(name))
		}
	}
	var list strings.Builder
	for _, section := range sections {
		list.WriteString(section.title + "\n")
		for _, name := range section.names {
			if c := subcommand(root, name); c != nil {
				label := fmt.Sprintf("  %-*s  ", width, name)
				list.WriteString(dialog.Fill(helpColumns, label, strings.Repeat(" ", len(label)), c.Short) + "\n")
			}
		}
		list.WriteString("\n")
	}
	return list.String()
}

// omitCluster takes the optional cluster out of a usage line, if a configuration supplies it.
func omitCluster(c *cobra.Command, line string) string {
	if !hasConfig(c) {
		return line
	}
	return strings.NewReplacer(" [CLUSTER]", "", " [CLUSTER[:/PATH]]", "").Replace(line)
}
