package main

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/token"
	"dfs/tests/support/expect"
)

func TestTokenIsAskedForOrPiped(t *testing.T) {
	want := token.Token{Secret: token.NewSecret(), Expires: time.Unix(1, 0), Role: pki.RoleNode, Addrs: []string{"a:1"}}
	line := want.Encode()
	for name, in := range map[string]func() io.Reader{
		"typed":      func() io.Reader { return terminalWith(t, line+"\nthe next answer\n") },
		"CRLF":       func() io.Reader { return strings.NewReader(line + "\r\n") },
		"spaces":     func() io.Reader { return strings.NewReader("\n \t" + line[:30] + " " + line[30:] + "  \n\n") },
		"no newline": func() io.Reader { return strings.NewReader(line) },
	} {
		for _, args := range [][]string{nil, {"-"}} {
			var prompt strings.Builder
			c := newJoinCommand()
			c.SetContext(t.Context())
			c.SetIn(in())
			c.SetErr(&prompt)
			got, err := takeToken(c, args)
			if err != nil || got.Secret != want.Secret || (prompt.Len() > 0) != (name == "typed") {
				t.Errorf("%s, with %q: prompt %q, %v", name, args, &prompt, err)
			}
		}
	}
}

func TestThePromptTakesAWholePastedToken(t *testing.T) {
	want := token.Token{Secret: token.NewSecret(), Expires: time.Unix(1, 0), Role: pki.RoleNode, Addrs: []string{"a:1"}}
	line := want.Encode()
	for _, paste := range []struct{ name, text, refusal string }{
		{name: "wrapped", text: line[:3] + "\n" + line[3:72] + "\n" + line[72:] + "\n"},
		{name: "quoted, with CRLF", text: "> " + line[:72] + "\r\n> " + line[72:] + "\n"},
		{name: "after a line break", text: "\r\n" + line + "\n"},
		{name: "after its label", text: "Token:\n" + line + "\n"},
		{name: "after a greeting", text: "Here it is\n" + line + "\n", refusal: "this is not a token"},
		{name: "cut short", text: line[:72] + "\n\n\n\n", refusal: "cut short"},
		{name: "nothing", text: "\n\n\n", refusal: "no token given"},
	} {
		t.Run(paste.name, func(t *testing.T) {
			terminal := terminalWith(t, paste.text)
			c := newJoinCommand()
			c.SetContext(t.Context())
			c.SetIn(terminal)
			c.SetErr(io.Discard)
			got, err := takeToken(c, nil)
			if paste.refusal != "" {
				expect.Contains(t, fmt.Sprint(err), paste.refusal)
			} else if err != nil || got.Secret != want.Secret {
				t.Errorf("the token is not read: %v", err)
			}
			if left := expect.Value(unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCINQ)); left > 0 {
				t.Errorf("%d bytes are left for the shell", left)
			}
		})
	}
}

func TestInitPrintsATokenForEachBox(t *testing.T) {
	t.Chdir(t.TempDir())
	out := printedBy(t, "init", "--no-start", "--listen", "127.0.0.1", "--config", "a")
	expect.Match(t, `(?s)\n  dfs join\n.*\n  dfs1\w+\n+  dfs1\w+\n`, out)
	tokens := expect.Value(roster.Load("a/credentials")).Tokens
	if len(tokens) != 2 || tokens[0].Uses != 1 || tokens[1].Uses != 1 {
		t.Errorf("the tokens are %+v", tokens)
	}
}
