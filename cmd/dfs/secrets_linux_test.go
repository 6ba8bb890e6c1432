package main

import (
	"io"
	"strings"
	"testing"
	"time"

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

func TestInitPrintsATokenForEachBox(t *testing.T) {
	t.Chdir(t.TempDir())
	out := printedBy(t, "init", "--no-start", "--listen", "127.0.0.1", "--config", "a")
	expect.Match(t, `(?s)\n  dfs join\n.*\n  dfs1\w+\n+  dfs1\w+\n`, out)
	tokens := expect.Value(roster.Load("a/credentials")).Tokens
	if len(tokens) != 2 || tokens[0].Uses != 1 || tokens[1].Uses != 1 {
		t.Errorf("the tokens are %+v", tokens)
	}
}
