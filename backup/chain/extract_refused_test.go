package chain

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/tier"
	"dfs/wal"
)

func TestExtractGoesOnAfterNUL(t *testing.T) {
	table := smallTable(t, "a\x00b")
	block := table[2*wal.BlockSize:][:wal.BlockSize]
	file, err := layout.DecodeInode(3, block)
	must(t, err)
	must(t, file.XattrSet(nil, "user.a?b", []byte("value"), 0))
	copy(block, bytes.Replace(file.Encode(), []byte("a?b"), []byte("a\x00b"), 1))
	for _, notice := range []string{
		`"out/linking": the link is left out`, `"out/thefile": extracted without the attributes ["user.a\x00b"]`,
	} {
		w, out := newWorld(t, roomy), filepath.Join(t.TempDir(), "out")
		_, err = Extract(ctx, forge(t, t.TempDir(), table), newDecoder(t), "/", out, w.reporter())
		wantError(t, err, errors.KindCorrupt, "damaged in 4 of its paths") // the link, the file twice, and the loop
		w.wantNotice(notice)
		if data, err := os.ReadFile(out + "/subtree/planted"); string(data) != "data" {
			t.Errorf("the last file has %q: %v", data, err)
		}
	}
}

func TestExtractChangesNamesThatExFATRefuses(t *testing.T) {
	tier.Long(t)
	w, dir, out := newWorld(t, roomy), t.TempDir(), smalldisk.ExFAT(t, "16M")
	m := w.mount()
	m.mkdir("2019: Rome")
	m.mkdir("2019: Rome/day?")
	files := [][2]string{{"day?/why?.txt", "day_/why_.txt"}, {"README", "README"}, {"readme", "readme (2)"}, {"caf\xe9", "caf_"}}
	for _, names := range files {
		m.write("2019: Rome/"+names[0], 0, []byte(names[0]))
	}
	w.backup(dir, Options{})
	extract := func(dest string) error {
		_, err := Extract(ctx, chainAt(t, dir, ""), newDecoder(t), "/2019: Rome", dest, w.reporter())
		return err
	}
	must(t, extract(out))
	for _, names := range files {
		expect.Content(t, out+"/2019_ Rome/"+names[1], names[0])
	}
	expect.Contains(t, strings.Join(w.notices, "\n"), `"2019: Rome" is saved as "2019_ Rome"`,
		`"2019: Rome/day?/why?.txt" is saved as "why_.txt"`)
	wantError(t, extract(out), errors.KindExist, "2019_ Rome exists and is not overwritten")
	if extract(out+"/typed?") == nil {
		t.Error("a name that the user has typed is changed")
	}
	expect.Names(t, out, "2019_ Rome")
}
