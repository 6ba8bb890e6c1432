package filerpc_test

import (
	"syscall"
	"testing"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

// A second file would be a second change, and KindStale would make the kernel ask for one.
func TestRepeatedCreateOfARemovedFile(t *testing.T) {
	h := newHome(t)
	s := h.raw(admin)
	id, _ := s.attach(1)
	session, err := s.OpenSession(ctx, &filepb.SessionRequest{Client: id})
	must(t, err)
	once := withMetadata(t, "dfs-once-bin",
		&filepb.Once{Client: id, Session: session.GetSession(), Generation: session.GetGeneration(), Number: 1})
	create := &filepb.MakeRequest{Dir: 1, Name: []byte("new"), Client: id, Flags: filepb.OpenFlagsToWire(syscall.O_EXCL)}
	made, err := s.Create(once, create)
	must(t, err)
	lost := &filepb.Handle{Client: id, Number: made.GetNumber()} // as with the node that has failed
	_, err = s.Release(ctx, &filepb.HandleRequest{Handle: lost})
	must(t, err)
	must(t, h.files.Unlink(ctx, root, fs.RootIno, "new"))

	_, err = s.Create(once, create)
	wantKind(t, "the repeated create", err, errors.KindNotExist)
	_, err = h.files.Lookup(ctx, root, fs.RootIno, "new")
	wantKind(t, "its name", err, errors.KindNotExist)
}
