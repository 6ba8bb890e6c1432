package main

import (
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
)

// secretPrompt asks for a secret that may come in several lines, as when mail has wrapped it.
type secretPrompt struct {
	first, rest string
	isCutShort  func(string) bool // nil if the secret has one line
}

// emptyLinesMax is the number of empty lines in a row with which a user gives up. One pasted CRLF makes two.
const emptyLinesMax = 3

// read asks a terminal, without an echo, or reads all of a pipe.
func (p secretPrompt) read(c *cobra.Command) (typed string, _ error) {
	terminal, isTerminal := terminalOf(c)
	if !isTerminal {
		piped, err := readPipedText(c.Context(), c, vault.TypedBytesMax)
		return string(piped), err
	}
	source, prompt := &passwordSource{command: c}, p.first
	for emptyLines := 0; emptyLines < emptyLinesMax; {
		line, err := source.prompt(c.Context(), terminal, prompt)
		if err != nil {
			return "", err
		}
		if len(line) == 0 {
			emptyLines++
			continue
		}
		emptyLines = 0
		typed += string(line) + "\n"
		if p.isCutShort == nil || !p.isCutShort(typed) {
			break
		}
		prompt = p.rest
	}
	return typed, nil
}

// discardTypeAhead drops the rest of a refused paste, which the shell would put into its history.
func discardTypeAhead(c *cobra.Command) {
	if terminal, isTerminal := terminalOf(c); isTerminal {
		_ = unix.IoctlSetInt(terminal, unix.TCFLSH, unix.TCIFLUSH) // the refusal matters more
	}
}

// readTyped reads a passphrase, or a recovery key.
func readTyped(c *cobra.Command, prompt string) (typed string, err error) {
	typed, err = secretPrompt{first: prompt, rest: "The rest of the key: ", isCutShort: vault.IsCutShort}.read(c)
	if err == nil && strings.TrimSpace(typed) == "" {
		err = usageError{errors.New(errors.KindInvalid, "nothing was typed, and nothing was changed")}
	}
	return typed, err
}
