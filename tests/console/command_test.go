package console

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"dfs/tests/harness"
	"dfs/tests/support/chromium"
	"dfs/tests/support/expect"
)

// checkConsoleCommand opens the page of dfs console, after a backup by hand to a directory of this machine.
func checkConsoleCommand(b chromium.Browser, cluster, mount string) {
	t := b.T
	expect.NoError(t, os.Mkdir(filepath.Join(mount, "films"), 0o755))
	harness.WriteRandom(t, filepath.Join(mount, "films", "film"), "film", 1, 2<<20)
	dfs(t, "backup", "-c", cluster, "--no-encryption", filepath.Join(t.TempDir(), "backup"))

	command := exec.Command(harness.Binary(t), "console", "-c", cluster)
	out := bufio.NewReader(expect.Value(command.StdoutPipe()))
	expect.NoError(t, command.Start())
	defer func() {
		_ = command.Process.Kill() // it may have ended
		_ = command.Wait()         // it reports the signal
	}()
	b.Emulate(phone, "dark")
	b.Open(strings.Fields(expect.Value(out.ReadString('\n')))[1])
	b.Await("#folders", "/films", "2 MiB")
	b.Await("#protection", "Fire or theft")
	checkText(b, "#protection", "No backup leaves its box", "your own backups")
	b.Inspect("command-phone")
	b.Open("about:blank")
}
