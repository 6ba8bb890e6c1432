package filerpc_test

import (
	"syscall"
	"testing"

	"dfs/fs"
	"dfs/fs/filerpc"
	"dfs/wal"
)

func TestAThinMountsListingEndsNoAbsence(t *testing.T) {
	s := start(t, filerpc.Options{Identity: allow})
	laptop, err := fs.New(fs.Options{OrphanInterval: -1})
	must(t, err)
	store := s.disk.Open()
	defer store.Close()
	clerk := s.locks.NewClerk(store, laptop)
	log, err := wal.NewWriter(store, wal.Options{})
	must(t, err)
	must(t, laptop.Attach(ctx, fs.Backend{Store: store, Clerk: clerk, Log: log}))
	_, _, _, err = laptop.Create(ctx, nil, fs.RootIno, "f", 0o644, syscall.O_RDWR)
	must(t, err)
	thin := dialRemote(t, s.conn.Target())
	dir, err := thin.OpenDir(ctx, &fs.Caller{}, fs.RootIno)
	must(t, err)
	list := func() (f fs.DirEntry) {
		must(t, thin.ReadDir(ctx, dir, 0, true, func(e fs.DirEntry) bool {
			f = e
			return e.Name != "f"
		}))
		return f
	}
	clerk.Leave()
	if f := list(); f.Name != "f" || f.Entry != nil || !clerk.Return() {
		t.Fatalf("the listing has %+v, or has ended the absence", f)
	}
	if f := list(); f.Entry == nil {
		t.Error("the listing lacks attributes although nobody is absent")
	}
	must(t, laptop.Close(ctx))
	must(t, log.Close())
}
