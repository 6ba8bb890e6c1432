package wizard

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"dfs/backup/archive"
	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/tests/support/expect"
)

func answering(answers string) *wizard {
	return &wizard{IsTerminal: true, dialog: dialog.New(strings.NewReader(answers), new(strings.Builder))}
}

func TestASecondTryBeginsAtTheFailedCommand(t *testing.T) {
	t.Chdir(t.TempDir())
	s := step{commands: []command{shell("mkdir", "once"), shell("sh", "-c", "! mkdir tried")}}
	expect.NoError(t, answering("yes\n").attempt(t.Context(), s))
}

func TestTheScriptAndTheRunPassAKeyAlike(t *testing.T) {
	t.Chdir(t.TempDir())
	w := answering("")
	making, recipient := w.keyCommands(backupKey, "my key")
	s := step{commands: append(making, shell("touch", recipient))}
	expect.NoError(t, w.attempt(t.Context(), s))
	expect.Value(os.Stat(expect.Value(recipientIn("my key"))))

	script := `dfs() { [ "$*" = "backup keygen my key" ] && echo made; }` + "\n" + (&plan{steps: []step{s}}).script()
	expect.NoError(t, exec.CommandContext(t.Context(), "sh", "-c", script).Run())
	expect.Value(os.Stat("made"))
}

func TestAKeyFileThatExistsIsUsed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	want := expect.Value(archive.CreateKeyFile(path))
	w := answering("")
	if making, got := w.keyCommands(recoveryKey, path); len(making) > 0 || got != want {
		t.Errorf("got %v and %s; want only %s", making, got, want)
	}
	expect.Contains(t, strings.Join(w.keyChores, ""), "Move "+path+" away")
}
