package main

import (
	"cmp"
	stderrors "errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The replies to a command line that dfs does not understand. Each is one line, and names what to type instead.

// addAliases lets c and all commands below it be called ls or list, and rm or remove.
func addAliases(c *cobra.Command) {
	synonyms := map[string]string{"ls": "list", "rm": "remove", "remove": "rm"}
	if alias := synonyms[c.Name()]; alias != "" {
		c.Aliases = append(c.Aliases, alias)
	}
	for _, sub := range c.Commands() {
		addAliases(sub)
	}
}

// getFilesBack is for those who look for a way to restore a few files.
const getFilesBack = "to get files back, run dfs snapshot restore NAME PATH, or dfs backup extract TARGET PATH DEST"

// adviceFor returns the commands that do what a missing command's name says. Cobra's SuggestFor names only siblings.
func adviceFor(missing string) string {
	switch missing {
	case "dfs repair", "dfs fix", "dfs recover", "dfs recovery", "dfs rescue":
		return "dfs help recover goes from what has happened to the command"
	case "dfs undelete":
		return "did you mean dfs snapshot undelete PATH? (see: dfs help recover)"
	case "dfs undo", "dfs rollback":
		return getFilesBack + " (see: dfs help recover)"
	case "dfs check", "dfs verify":
		return "dfs fsck checks the file system, dfs scrub the disks, dfs backup verify TARGET the backups, " +
			"and dfs doctor this machine"
	case "dfs unmount":
		return "did you mean dfs umount?"
	case "dfs disk rm", "dfs disk remove":
		return "run dfs disk drain DISK if the disk still works, and then dfs disk forget DISK"
	case "dfs disk replace":
		return "run dfs disk add DIR for the new disk, dfs disk drain DISK if the old one still works, " +
			"and then dfs disk forget DISK"
	case "dfs pool ls", "dfs pool list":
		return "did you mean dfs pool status or dfs disk ls?"
	case "dfs backup restore":
		return "dfs restore TARGET restores everything, and dfs backup extract TARGET PATH DEST some files"
	case "dfs backup check":
		return "did you mean dfs backup verify TARGET?"
	case "dfs backup rm", "dfs backup remove":
		return "dfs backup prune removes backups"
	}
	return ""
}

// suggest returns what to type in place of word, which is no subcommand of c.
func suggest(c *cobra.Command, word string) string {
	if advice := adviceFor(c.CommandPath() + " " + strings.ToLower(word)); advice != "" {
		return advice
	}
	const typosMax = 2
	c.SuggestionsMinimumDistance = typosMax
	var similar []string
	for _, name := range c.SuggestionsFor(word) {
		// Two edits turn a word of two letters into any other.
		if word != "" && (len(word) > typosMax || strings.HasPrefix(name, word)) {
			similar = append(similar, c.CommandPath()+" "+name)
		}
	}
	switch {
	case len(similar) > 0:
		return "did you mean " + strings.Join(similar, " or ") + "?"
	case c.HasParent():
		return c.CommandPath() + " --help lists its commands"
	}
	return "dfs help all lists the commands"
}

func unknownCommand(c *cobra.Command, word string) error {
	return usageError{fmt.Errorf("unknown command %q for %q; %s", word, c.CommandPath(), suggest(c, word))}
}

// isGroup reports whether c does nothing but hold subcommands.
func isGroup(c *cobra.Command) bool { return c.HasSubCommands() && c.Use == c.Name() }

// explainFlagError blames an unknown command before its flags, which cobra reads first: dfs stauts --json.
func explainFlagError(c *cobra.Command, err error) error {
	if before := c.Flags().Args(); len(before) > 0 {
		if isGroup(c) {
			return cmp.Or(c.ValidateArgs(before), usage(c, err))
		}
		if advice := adviceFor(c.CommandPath() + " " + before[0]); advice != "" {
			return usageError{fmt.Errorf("%w; %s", err, advice)}
		}
	}
	return usageError{fmt.Errorf("%w (see: %s --help)", err, c.CommandPath())}
}

// withExample adds the first example of c to a complaint about its arguments.
func withExample(c *cobra.Command, complaint string) error {
	if example, _, _ := strings.Cut(c.Example, "\n"); example != "" {
		example, _, _ = strings.Cut(example, " #")
		complaint += "; example: " + strings.TrimSpace(example)
	}
	return usage(c, stderrors.New(complaint))
}

func tooManyArguments(c *cobra.Command) error { return surplusArgument(c, "too many arguments") }

// surplusArgument names the flags to which the shell may have given several words, by expanding a star.
func surplusArgument(c *cobra.Command, complaint string) error {
	c.Flags().Visit(func(f *pflag.Flag) {
		if _, isList := f.Value.(pflag.SliceValue); isList {
			complaint += "; repeat --" + f.Name + " for each value"
		}
	})
	return withExample(c, complaint)
}
