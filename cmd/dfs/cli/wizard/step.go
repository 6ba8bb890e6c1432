package wizard

import (
	"cmp"
	"context"
	stderrors "errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"dfs/internal/base/escape"
	"dfs/internal/client/config"
)

// stopWait is how long a command may take to end after Ctrl-C.
const stopWait = 10 * time.Second

// indent begins what a step says below its title.
const indent = "      "

// step is one item of a plan.
type step struct {
	title    string
	details  []string
	isFinal  bool // the step cannot be undone
	isNeeded bool // by later steps

	commands []command // both --dry-run and the run itself have only these
}

// command is one line for root's shell.
type command struct {
	words []string
	input string // for standard input
	// variable names the input in a script, if the input is a secret.
	variable string
	// talks gives the command the terminal, for a prompt or for its progress.
	talks bool
	// verbatim, if set, is the line in a script. It is for a redirection or a substitution.
	verbatim string
	// patience, if set, ends the wait for a command whose work goes on in the node. ifSlow is then said.
	patience time.Duration
	ifSlow   string
	// key, if set, replaces words. It gives recipientWord its value.
	key *keyRequest
}

// recipientWord stands for the public half of the last key that a command has made.
const recipientWord = "$recipient"

func dfs(args ...string) command { return command{words: append([]string{"dfs"}, args...)} }

func shell(words ...string) command { return command{words: words} }

// writeFile returns the commands that put lines into a file durably.
func writeFile(path string, lines ...string) []command {
	dir := filepath.Dir(path)
	return []command{shell("mkdir", "-p", dir), {words: []string{"tee", path}, input: strings.Join(lines, "\n") + "\n"},
		shell("sync", "--file-system", dir)}
}

func (c command) withSecret(variable, secret string) command {
	c.variable, c.input = variable, secret+"\n"
	return c
}

func (c command) String() string {
	line := strings.ReplaceAll(escape.ShellWords(c.words), escape.ShellWord(recipientWord), `"`+recipientWord+`"`)
	switch {
	case c.key != nil:
		path := cmp.Or(c.key.path, c.key.kind.file)
		return comment(c.key.kind.chore(path)) + "recipient=$(dfs backup keygen " + escape.ShellWord(path) + ")"
	case c.verbatim != "":
		return c.verbatim
	case c.variable != "":
		return `printf '%s\n' "$` + c.variable + `" | ` + line
	case c.input != "":
		return `printf '%s\n' ` + escape.ShellWords(strings.Split(strings.TrimSuffix(c.input, "\n"), "\n")) + " | " + line
	}
	return line
}

// run shows what dfs says on standard error. Standard output has advice on steps that setup takes itself.
func (w *wizard) run(ctx context.Context, c command) (err error) {
	if c.key != nil {
		w.recipient, err = w.makeKey(ctx, *c.key)
		return err
	}
	limited, cancel := ctx, func() {}
	if c.patience > 0 {
		limited, cancel = context.WithTimeout(ctx, c.patience)
	}
	defer cancel()
	var stdout, stderr strings.Builder
	err = w.execute(limited, c, &stdout, &stderr)
	switch {
	case err != nil && limited.Err() != nil && ctx.Err() == nil:
		w.dialog.Item(indent, c.ifSlow)
	case err != nil:
		cause := cmp.Or(strings.TrimSpace(stdout.String()+strings.TrimPrefix(stderr.String(), "dfs: ")), err.Error())
		return stderrors.New(escape.ShellWords(c.words) + ": " + cause)
	case c.words[0] == "dfs" && stderr.Len() > 0:
		w.dialog.Item(indent, strings.TrimSpace(stderr.String()))
	}
	return nil
}

func (w *wizard) execute(ctx context.Context, c command, stdout, stderr io.Writer) (err error) {
	program, args := c.words[0], slices.Clone(c.words[1:])
	if program == "dfs" {
		if program, err = os.Executable(); err != nil {
			return err
		}
	}
	if i := slices.Index(args, recipientWord); i >= 0 {
		args[i] = w.recipient
	}
	child := exec.CommandContext(ctx, program, args...)
	child.Cancel, child.WaitDelay = func() error { return child.Process.Signal(os.Interrupt) }, stopWait
	namesCluster := func(setting string) bool { return strings.HasPrefix(setting, "DFS_CLUSTER=") }
	child.Env = append(slices.DeleteFunc(os.Environ(), namesCluster), config.Variable+"="+config.SystemDir)
	child.Stdin, child.Stdout, child.Stderr = strings.NewReader(c.input), stdout, stderr
	if c.talks && escape.IsTerminal(w.Err) {
		child.Stderr = w.Err
	}
	if c.talks && c.input == "" {
		child.Stdin = w.In
	}
	return child.Run()
}
