package chain

import (
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/tests/support/permtest"
)

func TestExtractedFilesInheritNoACL(t *testing.T) {
	backup, out := forge(t, t.TempDir(), smallTable(t, "thefile")), permtest.DirWithDefaultACL(t)
	_, err := Extract(ctx, backup, newDecoder(t), "/thefile", out, flow.Reporter{})
	must(t, err)
	_, err = Extract(ctx, backup, newDecoder(t), "/subtree", out, flow.Reporter{})
	wantError(t, err, errors.KindCorrupt, "damaged in 1 of its paths") // the table's loop
	for _, name := range []string{"/thefile", "/subtree", "/subtree/planted"} {
		permtest.ExpectNoACL(t, out+name)
	}
}
