package setup

import (
	"testing"

	"dfs/tests/support/tier"
)

// A script of --dry-run makes a new key each time, and repeats dfs init if the node has not started.
func TestRepeatedInitRefusesAnotherRecoveryKey(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLoneBox(t)
	b.plugNew("/mnt/ssd")
	const command = "dfs init --data /mnt/ssd --encrypt --recipient "
	b.run("dfs backup keygen "+keys+"/first >"+keys+"/public", "")
	b.run(command+"$(cat "+keys+"/public) --no-start", "")
	b.fails(command+"$(dfs backup keygen "+keys+"/second)", "another recovery key")
	b.run(command+"$(cat "+keys+"/public)", "")
	b.run("dfs unlock --check <"+keys+"/first", "")
	b.run("dfs encryption set --new-recovery-key", keyForm) // as the refusal advises
}
