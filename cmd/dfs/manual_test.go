package main

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"dfs/tests/support/expect"
)

var (
	fencedBlock = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```")
	promptLine  = regexp.MustCompile(`(?m)^ *\w*[#$] (.*)`)
	indented    = regexp.MustCompile(`(?m)^ {4,}(.*)`)
	codeSpan    = regexp.MustCompile("`([^`]+)`")
	// dfsCall begins at the start of a line, or after a prompt, an operator or a program that runs another one.
	dfsCall = regexp.MustCompile(`(?:^|\w[#$] |&& |\| |; |\$\(|sudo |do |bin/)dfs ([a-z][^#&|;<>()\n]*)`)
)

// quotedCode returns the code spans of a page, its indented lines, and the lines after a prompt in its fenced blocks.
func quotedCode(page string) (code []string) {
	collect := func(pattern *regexp.Regexp, text string) {
		for _, match := range pattern.FindAllStringSubmatch(text, -1) {
			code = append(code, strings.Join(strings.Fields(match[1]), " "))
		}
	}
	page = strings.ReplaceAll(page, "\\\n", " ")
	for _, block := range fencedBlock.FindAllStringSubmatch(page, -1) {
		collect(promptLine, block[2])
	}
	prose := fencedBlock.ReplaceAllString(page, "")
	collect(indented, prose)
	collect(codeSpan, prose)
	return code
}

// quotedCalls returns the arguments of each call of dfs that a page quotes.
func quotedCalls(page string) (calls [][]string) {
	for _, code := range quotedCode(page) {
		code, _, _ = strings.Cut(code, " # ")
		for _, match := range dfsCall.FindAllStringSubmatch(code, -1) {
			args := strings.Fields(match[1])
			isHelperProcess := args[0] == guardCommand || args[0] == replayCommand // as ps shows it
			if !isHelperProcess {
				calls = append(calls, args)
			}
		}
	}
	return calls
}

var (
	commandWord = regexp.MustCompile(`^[a-z][a-z-]*$`)
	flagWord    = regexp.MustCompile(`^\[?(--?)([a-zA-Z][a-z0-9-]*)(?:$|[]=,])`)
)

// checkCall looks at the command and the names of its flags. A page has placeholders for the values and arguments.
func checkCall(args []string) error {
	c := newRoot()
	for len(args) > 0 {
		next, _, err := c.Find(args[:1])
		if err != nil || next == c {
			break
		}
		c, args = next, args[1:]
	}
	if isGroup(c) && len(args) > 0 && commandWord.MatchString(args[0]) {
		return fmt.Errorf("%s has no command %s", c.CommandPath(), args[0])
	}
	c.InitDefaultHelpFlag()
	flags := c.Flags()
	flags.AddFlagSet(c.InheritedFlags())
	for _, arg := range args {
		match := flagWord.FindStringSubmatch(arg)
		if match == nil {
			continue
		}
		flag := flags.Lookup(match[2])
		if match[1] == "-" {
			flag = flags.ShorthandLookup(match[2][:1])
		}
		if flag == nil {
			return fmt.Errorf("%s has no flag %s", c.CommandPath(), arg)
		}
	}
	return nil
}

func TestTheManualQuotesRealCommands(t *testing.T) {
	withoutCluster(t)
	count := 0
	for _, pattern := range []string{"README.md", "docs/guides/*.md", "docs/reference/*.md", "docs/internals/*.md"} {
		for _, page := range expect.Value(filepath.Glob("../../" + pattern)) {
			for _, args := range quotedCalls(expect.ReadFile(t, page)) {
				count++
				if err := checkCall(args); err != nil {
					t.Errorf("%s: dfs %s: %v", page, strings.Join(args, " "), err)
				}
			}
		}
	}
	if count < 600 {
		t.Errorf("only %d commands were found", count)
	}
}

func TestWrongQuotedCommandsAreFound(t *testing.T) {
	const page = "Run `dfs stauts`, or `dfs pool\nstaus`, but not `dfs status --json`.\n\n" +
		"    box1# dfs disk ls && dfs disk add DIR \\\n        --quickly    # in short; dfs is a file system\n\n" +
		"```console\nbox1$ sudo dfs rm -Z PATH\ndfs prints this\n```\n"
	var wrong []string
	for _, args := range quotedCalls(page) {
		if checkCall(args) != nil {
			wrong = append(wrong, strings.Join(args, " "))
		}
	}
	if want := []string{"rm -Z PATH", "disk add DIR --quickly", "stauts", "pool staus"}; !slices.Equal(wrong, want) {
		t.Errorf("the wrong commands are %q, want %q", wrong, want)
	}
}
