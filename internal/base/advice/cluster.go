package advice

import (
	"regexp"
	"slices"
	"strings"

	"dfs/internal/base/escape"
)

// Addresses returns a list of addresses as one shell word. Colons and commas need no quotes, but the brackets of IPv6 do.
func Addresses(addrs []string) string {
	list := strings.Join(addrs, ",")
	if rest := strings.NewReplacer(":", "", ",", "").Replace(list); escape.ShellWord(rest) == rest {
		return list
	}
	return escape.ShellWord(list)
}

// Cluster is a plain cluster, which a pasted command must name. The zero value changes no text.
type Cluster struct {
	Addresses []string
	// Commands maps each command, such as "disk ls", to whether it needs -c.
	Commands map[string]bool
	// Verbatim lists the user's own words, such as a file's name. A command that is spelled in one of them stays as it is.
	Verbatim []string
}

var (
	// quotedOrCommand finds "dfs" with the words that follow. It matches quoted names too, so that they can be skipped.
	quotedOrCommand = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\B'[^']*'|\bdfs\b`)
	commandWords    = regexp.MustCompile(`^( [a-z][a-z-]*)+`)
	// leadIn ends the text before a suggested command. It tells "run dfs mount" from "is not a dfs mount point".
	leadIn = regexp.MustCompile("(^|[\n(`]|[.:;,&] |\\b(?i:run|see|with|then|or|and|until|from|repeat|use|in|when) )$")
	// needsNoCluster matches the arguments of a command that asks for help or has the flag, or begin with an address.
	needsNoCluster = regexp.MustCompile(`^ --help\b|^ '?\S+:[0-9]+\b|^[^;\n]* -c `)
)

// Complete adds -c to each command that text suggests, before the command's arguments.
//
//	run dfs disk forget 3fa9   ->   run dfs disk forget -c box1:7470 3fa9
func (c Cluster) Complete(text string) string { return c.insert(text, Addresses(c.Addresses)) }

// CompleteFormat is Complete for a format of package fmt. The zone of an IPv6 address has a percent sign.
func (c Cluster) CompleteFormat(format string) string {
	return c.insert(format, strings.ReplaceAll(Addresses(c.Addresses), "%", "%%"))
}

func (c Cluster) insert(text, addresses string) string {
	if len(c.Addresses) == 0 || !strings.Contains(text, "dfs ") {
		return text
	}
	var out strings.Builder
	copied := 0
	for _, match := range quotedOrCommand.FindAllStringIndex(text, -1) {
		start, end := match[0], match[1]
		if text[start:end] != "dfs" || !leadIn.MatchString(text[:start]) {
			continue
		}
		command := c.commandAt(text[end:])
		if !c.Commands[command] || c.isVerbatim(command) {
			continue
		}
		end += len(" " + command)
		if arguments, _, _ := strings.Cut(text[end:], " dfs "); !needsNoCluster.MatchString(arguments) {
			out.WriteString(text[copied:end] + " -c " + addresses)
			copied = end
		}
	}
	return out.String() + text[copied:]
}

// commandAt returns the longest command with which text begins after a space, or "".
func (c Cluster) commandAt(text string) string {
	for words := strings.Fields(commandWords.FindString(text)); len(words) > 0; words = words[:len(words)-1] {
		command := strings.Join(words, " ")
		if _, known := c.Commands[command]; known {
			return command
		}
	}
	return ""
}

func (c Cluster) isVerbatim(command string) bool {
	return slices.ContainsFunc(c.Verbatim, func(word string) bool { return strings.Contains(word, "dfs "+command) })
}
