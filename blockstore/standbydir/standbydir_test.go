package standbydir

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"dfs/tests/support/expect"
)

func TestListTellsWholeStandbysFromDraftsAndOtherEntries(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	for _, name := range []string{"standby-2", "standby-10.tmp", "standby-99.old", "standby-", "standby-07", "my-standby-40"} {
		expect.NoError(t, os.Mkdir(at(name), 0o700))
	}
	expect.NoError(t, os.WriteFile(at("standby-50"), nil, 0o600))
	expect.NoError(t, os.Symlink(at("standby-2"), at("standby-60")))

	want := Listing{Whole: []string{at("standby-2")}, Drafts: []string{at("standby-10.tmp")}, NextDraft: at("standby-11.tmp")}
	if got := expect.Value(List(dir)); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
