package release

import (
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
)

// poolLines run in order on a site with a filled pool. DISK stands for the first member's disk, HOOK for the URL of a
// webhook, LATER for a time of day, and EMPTY for an empty cluster's configuration.
var poolLines = []string{
	"status --json", "status --strict", "pool status --json", "pool status --lost --json", "disk ls --json",
	"pool enable --copies 2", "pool set --copies 1", "pool set --copies 3", "pool set --heal-after 2h", "pool resume",
	"pool keep /missing", "pool keep --undo /dir/size-70000",
	"disk add missing", "disk add DISK", "disk drain a:DISK", "disk drain --undo a:DISK", "disk forget no-such-disk",
	"quota ls --json", "quota set /dir", "quota set /missing --size 1M", "quota set /large --size 1M",
	"mkdir /dir/sub/over", "quota set /dir --files 100", "quota rm /dir/sub", "quota rm /dir/sub",
	"du --json", "du /missing", "snapshot space --json early", "snapshot space no-such-snapshot",
	"notify ls --json", "notify add no-url", "notify add --after 0 HOOK", "notify rm no-such-id", "notify test",
	"backup job add plain plain --at LATER --keep 2 --keep-daily 1 --keep-weekly 1 --keep-monthly 1 --keep-yearly 1",
	"backup job ls --json", "backup job add second plain", "backup job add third missing",
	"backup job add plain plain --at 25:00", "backup job run no-such-job", "backup job rm plain", "backup job rm plain",
	"backup init plain", "backup --json plain", "backup --full encrypted", "backup ls --json plain",
	"backup ls --json encrypted", "backup verify --percent 5 plain", "backup verify --identity backup.key encrypted",
	"backup prune plain", "backup prune --dry-run --keep 1 plain", "backup prune --keep-daily 1 encrypted",
	"backup extract plain /missing out", "backup extract encrypted /large out", "backup extract --at 1 plain /large out",
	"backup mount plain missing", "restore plain", "restore --config EMPTY encrypted",
	"restore --json --config EMPTY plain", "serve no-such-protocol",
}

// TestPoolCommands covers the exit codes and JSON fields of the commands that came with release 0.3, and the webhook.
func TestPoolCommands(t *testing.T) {
	machine.Need(t, machine.FUSE)
	t.Parallel()
	checkBinary(t, "pool-commands.txt", poolFacts)
}

func poolFacts(t *testing.T, binary string) []string {
	t.Helper()
	in := newInbox(t, harness.FreeAddress(t))
	s, empty := newSite(t, binary), newSite(t, binary)
	s.found(harness.FreeAddress(t), harness.FreeAddress(t), harness.FreeAddress(t))
	empty.found(harness.FreeAddress(t))
	s.enablePool(harness.FreeAddress(t))
	s.fillPool()
	s.subscribe(in)
	facts := fieldFacts(t, "webhook", in.last(t, hookPath))
	places := strings.NewReplacer("DISK", s.path("disk-a"), "HOOK", in.url+hookPath, "LATER", notSoon(),
		"EMPTY", empty.path(siteNodes[0]))
	return append(facts, s.lineFacts(poolLines, places)...)
}
