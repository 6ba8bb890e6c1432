package filerpc_test

import (
	"testing"

	"dfs/fs"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

func TestConfinedCreateFile(t *testing.T) {
	h := newHome(t)
	create := func(id pki.Identity, dir fs.Ino) error {
		_, err := h.raw(id).CreateFile(ctx, &filepb.CreateFileRequest{Dir: uint64(dir), Name: []byte("new"), Mode: 0o644, Data: []byte("data")})
		return err
	}
	reader := ann
	reader.ReadOnly = true
	wantKind(t, "a read-only client", create(reader, fs.RootIno), errors.KindReadOnly)
	wantKind(t, "a directory outside the subtree", create(ann, h.ino["outside"]), errors.KindStale)
	must(t, create(ann, fs.RootIno))
	e, err := h.files.Lookup(ctx, root, h.ino["ann"], "new")
	must(t, err)
	if e.Attr.Size != 4 || e.Attr.UID != ann.UID {
		t.Errorf("the new file is %+v", e.Attr)
	}
}
