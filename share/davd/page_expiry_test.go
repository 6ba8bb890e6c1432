package davd

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"dfs/share"
	"dfs/share/trash"
	"dfs/tests/support/accounttest"
)

// expire runs each chore once.
func (s *Server) expire(ctx context.Context, account *share.User, now time.Time) {
	for _, chore := range s.chores() {
		chore.Run(ctx, account, now, s.Log)
	}
}

func expireTrash(ctx context.Context, user *share.User, now time.Time) error {
	return trash.Chores()[0].Do(ctx, user, now)
}

func (h *household) testARunningShareExpires(t *testing.T) {
	h.Add(t, "tina")
	tina := h.visit(t, "tina")
	var due []string
	for id, top := range tina.Tops() {
		dir := tina.trashDir(top)
		accounttest.Write(t, tina.Files, dir+"/files/due", dir+"/info/due.trashinfo")
		must(t, tina.Files.WriteFile(dir+"/info/due.trashinfo", []byte("X-Dfs-Expires=2001-01-01T00:00:00Z"), 0o600))
		h.ageTrash(t, dir)
		due = append(due, dir+"/files/due")
		tina.parted(top+"/abandoned", id).sendAll("abc")
	}
	remaining := func() []string {
		names := append(tina.unfinishedNames("/tina"), tina.unfinishedNames("/shared")...)
		for _, name := range due {
			if _, err := tina.Files.Lstat(name); !isMissing(err) {
				names = append(names, name)
			}
		}
		return names
	}

	share := New(h.share.Options)
	share.expiry = expiryTimes{poll: time.Millisecond, unfinishedLife: 0}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	var serving sync.WaitGroup
	serving.Go(func() { _ = share.Serve(t.Context(), listener) }) // it ends with the test
	t.Cleanup(serving.Wait)
	for deadline := time.Now().Add(time.Minute); len(remaining()) > 0; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%q have not expired", remaining())
		}
	}
}
