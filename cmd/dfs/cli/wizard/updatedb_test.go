package wizard

import (
	"regexp"
	"testing"

	"dfs/tests/support/expect"
)

func TestAnEncryptedBoxKeepsUpdatedbOutBeforeItMounts(t *testing.T) {
	file := t.TempDir() + "/updatedb.conf"
	expect.WriteFile(t, file, `PRUNEFS="nfs"`)
	for _, isEncrypted := range []bool{true, false} {
		w := &wizard{machine: &machine{updatedbFile: file}}
		w.Mount = "/mnt/dfs"
		w.Encrypt = &isEncrypted
		script := w.plan(t.Context()).script()
		if regexp.MustCompile(`(?s)fuseblk\.dfs.*systemctl start`).MatchString(script) != isEncrypted {
			t.Errorf("with encryption %v, the plan is:\n%s", isEncrypted, script)
		}
	}
}
