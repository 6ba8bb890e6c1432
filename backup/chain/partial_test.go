package chain

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"dfs/backup/repo/format"
	"dfs/backup/restore"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/wal"
)

// flipBitOf damages the pack that has a block from the middle of a film.
func (h *home) flipBitOf(p string) {
	block := wal.Span{VDisk: uint64(h.files.ino(p)), Block: uint64(len(film)) / wal.BlockSize / 2, Count: 1}
	for e, err := range h.reader().Entries(ctx, h.newest(), block) {
		must(h.t, err)
		name := e.Frame.Stored().Name
		pack := bytes.Clone(expect.Value(h.repo.Range(ctx, name, 0, expect.Value(h.repo.List(ctx, format.KindPack)).Sizes[name])))
		pack[e.Frame.Offset+e.Frame.Length/2] ^= 1
		must(h.t, h.stored.Put(ctx, name.String(), pack))
	}
}

func TestRestoreRenamesADamagedFile(t *testing.T) {
	h := homeWithFilm(newWorld(t, roomy))
	long := strings.Repeat("ä", 127)
	want := map[string]string{"/films/a.mkv": "/films/a.mkv.dfs-partial", "/taken": "/taken.dfs-partial-2",
		"/" + long: "/" + long[:242] + "_.dfs-partial"}
	h.files.mkdir("/links")
	for i := range 90 { // the longer names do not fit into the directory's inode
		p := fmt.Sprintf("/links/%016d", i)
		want[p] = p + ".dfs-partial"
	}
	for p := range want {
		if p != "/films/a.mkv" {
			h.files.link("/films/a.mkv", p)
		}
	}
	h.files.write("/taken.dfs-partial", 0, subtitles)
	h.save()
	h.flipBitOf("/films/a.mkv")

	inBothLayouts(t, func(t *testing.T, into *world) {
		session, end := into.target()
		restoration := expect.Value(h.reader().Restoration(ctx, h.newest()))
		expect.Value(restore.Run(ctx, session, restoration.Source, into.reporter()))
		end()
		into.check()
		files := into.mount()
		for whole, renamed := range want {
			dir, name := files.parent(whole)
			if _, err := files.Lookup(ctx, &fs.Caller{}, dir, name); !errors.Is(err, errors.KindNotExist) {
				t.Fatalf("looking up %s gives %v", whole, err)
			}
			wantEqual(t, h.files.ino("/films/a.mkv"), files.ino(renamed))
		}
		into.wantNotice(`"/taken" lacks data, and gets the name "taken.dfs-partial-2"`)
		into.wantFile("/taken.dfs-partial", subtitles)
		into.wantFile("/photos/a.jpg", photo)
	})
}
