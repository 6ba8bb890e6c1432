package wizard

import (
	"bytes"
	"cmp"
	"context"
	stderrors "errors"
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

// step is one item of a plan.
type step struct {
	title    string
	details  []string
	isFinal  bool // the step cannot be undone
	isNeeded bool // by later steps

	commands []command
	// act, if set, does what the commands would do. It is for a step that handles a key, or must look before it acts.
	act func(context.Context) error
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
}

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
	line := shellWords(c.words)
	switch {
	case c.verbatim != "":
		return c.verbatim
	case c.variable != "":
		return `printf '%s\n' "$` + c.variable + `" | ` + line
	case c.input != "":
		return `printf '%s\n' ` + shellWords(strings.Split(strings.TrimSuffix(c.input, "\n"), "\n")) + " | " + line
	}
	return line
}

func (s step) run(ctx context.Context, w *wizard) error {
	if s.act != nil {
		return s.act(ctx)
	}
	return w.run(ctx, s.commands...)
}

// run shows only the warnings of a command that succeeds, because the rest is advice on steps that setup takes itself.
func (w *wizard) run(ctx context.Context, commands ...command) error {
	for _, c := range commands {
		output, err := w.execute(ctx, c)
		if err != nil {
			cause := cmp.Or(strings.TrimSpace(output), err.Error())
			return stderrors.New(shellWords(c.words) + ": " + strings.TrimPrefix(cause, "dfs: "))
		}
		for line := range strings.Lines(output) {
			if _, warning, isWarning := strings.Cut(line, "warning: "); isWarning {
				w.dialog.Item("      warning: ", strings.TrimSpace(warning))
			}
		}
	}
	return nil
}

func (w *wizard) execute(ctx context.Context, c command) (output string, err error) {
	program := c.words[0]
	if program == "dfs" {
		if program, err = os.Executable(); err != nil {
			return "", err
		}
	}
	var both bytes.Buffer
	child := exec.CommandContext(ctx, program, c.words[1:]...)
	child.Cancel, child.WaitDelay = func() error { return child.Process.Signal(os.Interrupt) }, stopWait
	namesCluster := func(setting string) bool { return strings.HasPrefix(setting, "DFS_CLUSTER=") }
	child.Env = append(slices.DeleteFunc(os.Environ(), namesCluster), config.Variable+"="+config.SystemDir)
	child.Stdin, child.Stdout, child.Stderr = strings.NewReader(c.input), &both, &both
	if c.talks && escape.IsTerminal(w.Err) {
		child.Stderr = w.Err
	}
	if c.talks && c.input == "" {
		child.Stdin = w.In
	}
	err = child.Run()
	return both.String(), err
}
