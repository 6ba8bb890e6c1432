package main

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"dfs/cmd/dfs/cli/wizard"
	"dfs/tests/support/expect"
)

func TestOwnerIsWhoBecameRoot(t *testing.T) {
	for _, test := range []struct{ name, flags, sudo, doas, logname, want string }{
		{name: "sudo", sudo: "ann", logname: "echo bob", want: "ann"},
		{name: "doas", doas: "ann", logname: "exit 1", want: "ann"},
		{name: "su", logname: "echo ann", want: "ann"},
		{name: "sudo in root's shell", sudo: "root", logname: "echo ann", want: "ann"},
		{name: "root has logged in", logname: "echo root"},
		{name: "nobody has logged in", logname: "echo no login name >&2; exit 1"},
		{name: "the flag", flags: "--owner none", doas: "ann", want: "none"},
	} {
		programs := t.TempDir()
		expect.NoError(t, os.WriteFile(programs+"/logname", []byte("#!/bin/sh\n"+test.logname), 0o755))
		t.Setenv("PATH", programs)
		t.Setenv("SUDO_USER", test.sudo)
		t.Setenv("DOAS_USER", test.doas)
		var opt wizard.Options
		c := new(cobra.Command)
		c.SetContext(t.Context())
		complete := addSetupFlags(c, &opt)
		expect.NoError(t, c.ParseFlags(strings.Fields(test.flags)))
		if err := complete(); err != nil || opt.Owner != test.want {
			t.Errorf("%s: the owner is %q, want %q: %v", test.name, opt.Owner, test.want, err)
		}
	}
}
