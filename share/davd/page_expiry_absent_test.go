package davd

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"dfs/fs"
	"dfs/share"
	"dfs/wal"
)

func TestAnExpiryEndsNoAbsence(t *testing.T) {
	w := newWorld(t)
	laptop, err := fs.New(fs.Options{OrphanInterval: -1})
	w.must(err)
	store := w.disk.Open()
	clerk := w.locks.NewClerk(store, laptop)
	log, err := wal.NewWriter(store, wal.Options{})
	w.must(err)
	w.must(laptop.Attach(t.Context(), fs.Backend{Store: store, Clerk: clerk, Log: log}))
	_, err = laptop.Symlink(t.Context(), nil, fs.RootIno, "link", "from")
	w.must(err)
	clerk.Leave()
	server := &Server{Log: slog.New(slog.NewTextHandler(&w.log, nil))}
	server.expire(t.Context(), share.OneIdentity(w.other), time.Now())
	if !clerk.Return() || w.log.Len() > 0 {
		t.Fatalf("the expiry has ended the absence, or has warned: %s", w.log.String())
	}
	w.must(laptop.Close(t.Context()))
	w.must(log.Close())
}

// Otherwise a share that cannot reach its cluster would wait for each call of an expiry before it stops.
func TestTheCallsOfAnExpiryEndWithTheShare(t *testing.T) {
	serving, stop := context.WithCancel(t.Context())
	user := share.OneIdentity(newWorld(t).other).ForOptionalWork(serving)
	_, err := user.Files.Stat("/")
	must(t, err)
	stop()
	if _, err := user.Files.Stat("/"); err == nil {
		t.Error("a call still runs after the stop")
	}
}
