package repo_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"dfs/backup/archive"
	"dfs/backup/repo/format"
	"dfs/backup/repo/verify"
	"dfs/backup/target"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/selfcheck"
	"dfs/tests/support/expect"
)

// flipping changes the caller's buffer when the first copy of an object in a directory is written.
type flipping struct {
	target.Target
	dir string
}

func (f flipping) Put(ctx context.Context, name string, data []byte) error {
	if strings.HasPrefix(name, f.dir) && !strings.HasSuffix(name, ".2") {
		data[len(data)/2] ^= 1
	}
	return f.Target.Put(ctx, name, data)
}

func TestAFlipDuringAnUploadEndsTheRun(t *testing.T) {
	for _, dir := range []string{"packs", "index", "notes", "roots"} {
		w := history(t)
		_, err := w.through(flipping{w.stored, dir}).tryBackup()
		wantError(t, err, errors.KindCorrupt, "this machine's memory")
		w.wantWhole(2)
		w.wantRecovery()
	}
}

func TestAJobThatFailsItsCheckNamesItsNode(t *testing.T) {
	w := history(t)
	task := w.keepOne()
	task.Node = "attic"
	_, err := w.through(flipping{w.stored, "packs"}).runJob(task)
	wantError(t, err, errors.KindCorrupt, "this machine's memory")
	if want := []selfcheck.Failure{{Check: selfcheck.Backup, Machine: "attic"}}; !slices.Equal(w.failures, want) {
		t.Errorf("reported %v", w.failures)
	}
	w.wantNumbers("12")
}

func encryptedWorld(t *testing.T) *world {
	w, key := newWorld(t), expect.Value(age.GenerateX25519Identity())
	w.repo.Recipients = expect.Value(archive.ParseRecipients([]string{key.Recipient().String()}))
	w.decoder = expect.Value(archive.NewDecoder(archive.Identities{key}))
	w.options.PartEntries = 100
	w.write(5, 0, 30)
	return w
}

// backupWithBadFrame makes a backup in which a frame has changed before it got any checksum.
func (w *world) backupWithBadFrame(metadata bool, change func(payload []byte)) {
	name := w.backup().Root
	root := w.newest()
	entries := expect.Value(w.repo.Part(ctx, root.Parts[0]))
	f := entries[slices.IndexFunc(entries, func(e format.Entry) bool { return e.Frame.Twice == metadata })].Frame
	pack := slices.Clone(expect.Value(w.repo.ReadCopy(ctx, f.Stored().Name)))
	payload := f.PayloadIn(pack)
	change(payload)
	must(w, w.repo.Put(ctx, f.Stored(), format.Seal(f.Stored().Name, pack[:len(pack)-format.SumLen])))
	for i := range entries {
		if entries[i].Frame == f {
			entries[i].Frame.Sum = crc.Checksum(payload)
		}
	}
	part, b := format.EncodePart(root.Parts[0].ID, entries)
	root.Parts[0] = part
	must(w, w.repo.Put(ctx, part.Stored(), b))
	must(w, w.repo.Put(ctx, format.Stored{Name: name, Twice: true}, root.Encode(name)))
}

func (w *world) verifyWithKey() (verify.Result, error) {
	return verify.Run(ctx, w.repo, verify.Options{Fraction: 1, Decoder: w.decoder})
}

func TestTheKeyFindsABadFrameAndTheNextBackupReplacesIt(t *testing.T) {
	for what, change := range map[string]func([]byte){
		"content":   func(b []byte) { b[len(b)-20] ^= 1 },
		"recipient": func(b []byte) { b[strings.Index(string(b), "X25519")] ^= 1 }, // looks like a wrong key
	} {
		for _, metadata := range []bool{false, true} {
			w := encryptedWorld(t)
			w.backupWithBadFrame(metadata, change)
			must(t, w.verify(1).Backups[0].Err)
			if result, err := w.verifyWithKey(); err != nil || result.Backups[0].Err == nil {
				t.Fatalf("%s, with the key: %+v, %v", what, result, err)
			}
			if w.verify(1).Backups[0].Err == nil {
				t.Fatalf("%s: a verification without the key has forgotten the damage", what)
			}
			w.wantRecovery()
		}
	}
}

func TestAWrongKeyIsNoDamage(t *testing.T) {
	w := encryptedWorld(t)
	w.backup()
	w.decoder = encryptedWorld(t).decoder
	_, err := w.verifyWithKey()
	wantError(t, err, errors.KindAccess, "wrong key")
	must(t, w.verify(0).Backups[0].Err)
}

// The machine that verifies may be the bad one.
func TestTheKeyClearsAFalseMark(t *testing.T) {
	w := encryptedWorld(t)
	w.backup()
	pack := w.newest().Packs[0].Stored().Name
	must(t, expect.Value(w.repo.Inventory(ctx)).SetMark(ctx, pack, format.MarkUndecodable, true))
	wantError(t, w.verify(1).Backups[0].Err, errors.KindCorrupt, pack.String())
	must(t, expect.Value(w.verifyWithKey()).Backups[0].Err)
	must(t, w.verify(0).Backups[0].Err)
}
