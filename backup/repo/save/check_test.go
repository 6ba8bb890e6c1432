package save

import (
	stderrors "errors"
	"testing"

	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/internal/base/crc"
	"dfs/tests/support/targettest"
)

func TestDamagedObjectsAreNotUploaded(t *testing.T) {
	for what, damage := range map[string]func(*writer){
		"a flip in an open pack": func(w *writer) {
			payload := []byte("payload")
			f := format.Frame{Length: uint32(len(payload)), Sum: crc.Checksum(payload)}
			w.place(metadata, &f, payload)
			w.open[metadata].bytes[f.Offset] ^= 1
		},
		"an index out of order": func(w *writer) {
			w.addEntry(format.Entry{VDisk: 7, Count: 1})
			w.addEntry(format.Entry{VDisk: 8, Count: 1})
			w.Tail[0].VDisk ^= 16
		},
	} {
		stored := &targettest.Memory{}
		uploads, _ := newUploader(t.Context(), &repo.Repository{Target: stored})
		w := &writer{options: Options{PartEntries: 4}, base: &format.Root{}, uploads: uploads, skipped: &skipList{}}
		damage(w)
		w.finish()
		if err := uploads.wait(); !stderrors.Is(err, archive.ErrFailedCheck) || len(stored.Names("")) > 0 {
			t.Errorf("%s: %v; uploaded %v", what, err, stored.Names(""))
		}
	}
}
