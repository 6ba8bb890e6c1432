package wizard

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"dfs/backup/archive"
	"dfs/internal/base/errors"
	"dfs/internal/client/backupjob"
	"dfs/tests/support/expect"
)

func TestPassphraseFileInAnyEncoding(t *testing.T) {
	const words = "fünf random words make one\r\n"
	w := new(wizard)
	w.PassphraseFile = t.TempDir() + "/phrase"
	for _, e := range []encoding.Encoding{unicode.UTF8, unicode.UTF8BOM,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM)} {
		expect.WriteFile(t, w.PassphraseFile, expect.Value(e.NewEncoder().String(words)))
		if err := w.checkPassphraseFile(); err != nil || w.passphrase != words {
			t.Errorf("%v: got %q, %v", e, w.passphrase, err)
		}
	}
	expect.WriteFile(t, w.PassphraseFile, "\ufeffeleven long") // the mark is no character
	expect.Error(t, w.checkPassphraseFile(), errors.KindInvalid, "--passphrase-file: a passphrase needs at least 12")
}

func TestOwnerIsAskedForTheKeyOfARepositoryThatExists(t *testing.T) {
	dir := t.TempDir()
	recipient := expect.Value(archive.CreateKeyFile(dir + "/right"))
	expect.Value(archive.CreateKeyFile(dir + "/other"))
	expect.WriteFile(t, dir+"/two others", strings.Repeat(string(expect.Value(os.ReadFile(dir+"/other"))), 2))
	expect.WriteFile(t, dir+"/empty", "")
	for _, name := range []string{"right", "missing", "empty", "two others"} {
		w, p := &wizard{machine: new(machine)}, new(plan)
		w.BackupKeyFile = dir + "/" + name
		w.repository = repository{exists: true, hasBackups: true, recipients: []string{recipient}}
		expect.NoError(t, w.checkBackupKey(w.repository))
		w.planNewJob(p, nightly)
		if isAsked := strings.Contains(strings.Join(p.chores, ""), recipient); isAsked != (name != "right") {
			t.Errorf("with the key file %q, the chores are %q", name, p.chores)
		}
	}
}

func TestBackupsToAMountedServerGetAKey(t *testing.T) {
	for place, wantsKey := range map[backupjob.Place]bool{
		{}: false, {IsMountedShare: true}: true, {IsMountedShare: true, ServerIsLocal: true}: false,
	} {
		w, _ := crowdedBox(t, "")
		w.repository.place = place
		if plan := planOfNewJob(w); strings.Contains(plan, "--recipient") != wantsKey {
			t.Errorf("for %+v, the plan is: %s", place, plan)
		}
		w.Yes = true
		if err := w.checkBackupKey(w.repository); (err != nil) != wantsKey {
			t.Errorf("for %+v, --yes without a key file gives: %v", place, err)
		}
	}
}
