package davd

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/internal/auth/account"
	"dfs/internal/client/fileconn"
	"dfs/share"
	"dfs/tests/support/accounttest"
)

func TestAppsUseTheTrash(t *testing.T) {
	t.Parallel()
	h, log := &household{Cluster: accounttest.Start(t, "ben")}, slog.New(slog.DiscardHandler)
	accounts, err := share.OpenAccounts(t.Context(), h.Target, time.Minute, fileconn.Privileges{}, log)
	must(t, err)
	t.Cleanup(accounts.Close)
	h.share = New(Options{Accounts: accounts, Log: log})
	for name, test := range map[string]func(*testing.T, visitor){
		"ways": h.testEachWayToLoseAFile, "yield": h.testOnlyAppsEntriesYield, "full": h.testAFullTrashStopsNoApp,
		"broken": h.testABrokenTrashLosesNothing, "filling": h.testEntriesYieldAheadOfNeed, "failed": h.testAFailedMoveKeepsItsDestination,
	} {
		t.Run(name, func(t *testing.T) {
			h.Add(t, name)
			test(t, h.visit(t, name))
		})
	}
}

func (h *household) testEachWayToLoseAFile(t *testing.T, v visitor) {
	const source = "/ways/source"
	for i, c := range []struct {
		status    int
		line, old string
	}{
		{http.StatusNoContent, "DELETE $", ""}, {http.StatusNoContent, "DELETE $", "/f"}, {http.StatusCreated, "PUT $", ""},
		{http.StatusNoContent, "COPY " + source + "/f", ""}, {http.StatusNoContent, "MOVE " + source + "/f", ""},
		{http.StatusNoContent, "COPY " + source, "/f"}, {http.StatusNoContent, "MOVE " + source, "/f"},
		{http.StatusNoContent, "MOVE " + source, ""}, {http.StatusNoContent, "COPY " + source + "/f", "/f"},
	} {
		for _, top := range v.Tops() {
			name := fmt.Sprint(top, "/", i)
			accounttest.Write(t, v.Files, source+"/f", name+c.old)
			v.send(c.status, strings.Replace(c.line, "$", name, 1), "", "Destination: "+name)
			must(t, v.Files.RemoveAll(name))
			for _, entry := range v.wantTrash(top, name).Entries {
				v.wantRestored(trashed{Top: top[1:], ID: entry.ID}, name)
			}
			v.wantContent(name+c.old, name+c.old)
		}
	}
	v.send(http.StatusNoContent, "DELETE /ways/0?forever", "")
	v.wantTrash("/ways")
}

func (h *household) testOnlyAppsEntriesYield(t *testing.T, v visitor) {
	film := strings.Repeat("x", 5<<20)
	accounttest.Write(t, v.Files, "/yield/letter")
	v.trash("/yield/letter")
	for _, name := range []string{"/yield/a", "/yield/b", "/yield/c", "/yield/d"} {
		v.send(http.StatusCreated, "PUT "+name, film)
		v.send(http.StatusNoContent, "DELETE "+name, "")
	}
	v.announce("/yield/huge", length(quotaBytes+1)).want(t, http.StatusInsufficientStorage)
	v.wantTrash("/yield", "/yield/d", "/yield/c", "/yield/b", "/yield/letter")
	v.send(http.StatusCreated, "PUT /yield/e", film)
	v.send(http.StatusCreated, "COPY /yield/e", "", "Destination: /yield/f")
	v.send(http.StatusCreated, "PUT /shared/g", film)
	v.send(http.StatusCreated, "MOVE /shared/g", "", "Destination: /yield/g")
	v.wantTrash("/yield", "/yield/letter")
}

func (h *household) testAFullTrashStopsNoApp(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/full/a", "/full/b", "/full/c", "/full/dir/d")
	v.send(http.StatusNoContent, "DELETE /full/a", "")
	limitFiles := func(files uint64) {
		_, err := h.Admin.SetQuota(t.Context(), account.Root+"/full", admin.QuotaLimits{Files: &files})
		must(t, err)
	}
	limitFiles(9)
	v.trash("/full/b")
	v.wantTrash("/full", "/full/b")
	limitFiles(1)
	v.send(http.StatusNoContent, "DELETE /full/c", "")
	v.send(http.StatusNoContent, "DELETE /full/dir", "")
	v.send(http.StatusNotFound, "GET /full/dir/d", "")
	v.wantTrash("/full", "/full/b")
}

func (h *household) testABrokenTrashLosesNothing(t *testing.T, v visitor) {
	dir := v.trashDir("/broken")
	must(t, v.Files.Rmdir(dir))
	accounttest.Write(t, v.Files, dir, "/broken/a")
	for _, line := range []string{"DELETE /broken/a", "PUT /broken/a"} {
		if text := v.send(http.StatusConflict, line, "").Body.String(); !strings.Contains(text, "rename it") {
			t.Errorf("%s is refused with %q", line, text)
		}
	}
	v.wantContent("/broken/a", "/broken/a")
}

func (h *household) testAFailedMoveKeepsItsDestination(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/failed/limited/a", "/failed/a")
	h.limit(t, "/failed/limited")
	v.send(http.StatusCreated, "PUT /shared/huge", strings.Repeat("x", quotaBytes+1))
	for _, name := range []string{"/failed/limited/a", "/failed/a"} {
		v.send(http.StatusInsufficientStorage, "MOVE /shared/huge", "", "Destination: "+name)
		v.wantContent(name, name)
	}
	v.wantTrash("/failed")
}

// A mount that needs the room cannot ask the share for it.
func (h *household) testEntriesYieldAheadOfNeed(t *testing.T, v visitor) {
	accounttest.Write(t, v.Files, "/filling/letter")
	v.trash("/filling/letter")
	for _, name := range []string{"/filling/a", "/filling/b", "/filling/c"} {
		v.send(http.StatusCreated, "PUT "+name, strings.Repeat("x", 4<<20))
		v.send(http.StatusNoContent, "DELETE "+name, "")
	}
	later := time.Now().Add(25 * time.Hour)
	h.share.expire(t.Context(), v.User, later)
	v.send(http.StatusCreated, "PUT /filling/large", strings.Repeat("x", 3<<20))
	h.share.expire(t.Context(), v.User, time.Now())
	v.wantTrash("/filling", "/filling/c", "/filling/b", "/filling/a", "/filling/letter")
	h.share.expire(t.Context(), v.User, later)
	v.wantTrash("/filling", "/filling/c", "/filling/b", "/filling/letter")

	usage, err := v.Files.StatFS()
	must(t, err)
	must(t, h.Homes.WriteFile("/shared/film", nil, 0o600))
	film, err := h.Homes.Open("/shared/film", os.O_WRONLY, 0)
	must(t, err)
	must(t, film.Allocate(0, 0, int64(usage.Free-usage.Total/7)))
	h.share.expire(t.Context(), v.User, later)
	must(t, film.Close())
	must(t, h.Homes.Unlink("/shared/film"))
	if entries := decode[trashListing](v, http.StatusOK, "GET /filling/?trash").Entries; len(entries) > 2 {
		t.Errorf("the cluster is filling, and the trash has %+v", entries)
	}
}
