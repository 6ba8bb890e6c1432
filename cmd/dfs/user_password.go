package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"dfs/internal/auth/account"
)

// passwordTriesMax is how often a terminal is asked for a new password.
const passwordTriesMax = 3

// passwordSource reads a new password. No flag takes one, because other users can see a command line.
type passwordSource struct {
	command   *cobra.Command
	fromStdin bool
}

func (p *passwordSource) addFlag(c *cobra.Command) {
	p.command = c
	c.Flags().BoolVar(&p.fromStdin, "password-stdin", false, "read the password from standard input, instead of asking")
}

// read returns nil if the password is optional and none is given.
func (p *passwordSource) read(ctx context.Context, name string, isOptional bool) ([]byte, error) {
	switch terminal, isTerminal := terminalOf(p.command); {
	case isTerminal:
		return p.ask(ctx, terminal, name, isOptional)
	case p.fromStdin:
		return p.readPiped(ctx)
	case isOptional:
		return nil, nil
	}
	return nil, usageError{errors.New("there is no terminal to ask for a password: add --password-stdin")}
}

// readPiped drops what an editor or echo adds: a byte order mark and line ends. Spaces belong to the password.
func (p *passwordSource) readPiped(ctx context.Context) ([]byte, error) {
	password, err := readPipedText(ctx, p.command, 4*account.PasswordBytesMax)
	if err != nil {
		return nil, err
	}
	password = bytes.TrimRight(password, "\r\n")
	if err := account.CheckPassword(string(password)); err != nil {
		return nil, usageError{err}
	}
	if len(bytes.TrimSpace(password)) < len(password) {
		p.command.PrintErrln(warningPrefix + "the password begins or ends with a space, which each login must have too")
	}
	return password, nil
}

func (p *passwordSource) ask(ctx context.Context, terminal int, name string, isOptional bool) ([]byte, error) {
	prompt := fmt.Sprintf("New password for %s: ", name)
	if isOptional {
		prompt = fmt.Sprintf("New password for %s (Enter for none): ", name)
	}
	for tries := 1; ; tries++ {
		password, err := p.prompt(ctx, terminal, prompt)
		if err != nil || isOptional && len(password) == 0 {
			return nil, err
		}
		mistake := account.CheckPassword(string(password))
		if mistake == nil {
			again, err := p.prompt(ctx, terminal, "The same again: ")
			if err != nil || bytes.Equal(again, password) {
				return password, err
			}
			mistake = errors.New("the passwords differ")
		}
		if tries == passwordTriesMax {
			return nil, usageError{fmt.Errorf("%w; nothing was changed", mistake)}
		}
		p.command.PrintErrf("dfs: %v\n", mistake)
	}
}

// prompt turns the terminal's echo back on after Ctrl-C too.
func (p *passwordSource) prompt(ctx context.Context, terminal int, text string) ([]byte, error) {
	state, err := term.GetState(terminal)
	if err != nil {
		return nil, err
	}
	defer func() { _ = term.Restore(terminal, state) }()
	p.command.PrintErr(text)
	defer p.command.PrintErrln()
	var typed []byte
	if err := untilStopped(ctx, func() (err error) {
		typed, err = term.ReadPassword(terminal)
		return err
	}); err != nil {
		return nil, err
	}
	return typed, nil
}
