package davd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"dfs/internal/serve"
	"dfs/internal/testing/accounttest"
)

// summary gives the paths, with a slash after a folder, and "..." if there are more.
func (m matches) summary() string {
	var paths []string
	for _, entry := range m.Entries {
		paths = append(paths, fmt.Sprint(entry[0])+map[any]string{true: "/"}[entry[3]])
	}
	if m.More {
		paths = append(paths, "...")
	}
	return strings.Join(paths, " ")
}

func (h *household) testSearchByName(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	accounttest.Write(t, ben.Files, "/ben/find/a/b/K\u00dcSTE 1%", "/ben/find/z\xf6/ku\u0308ste/x", "/ben/find/K\u00fcste",
		"/ben/find/.dfs-k\u00fcste", ben.trashDir("/ben")+"/k\u00fcste")
	accounttest.Write(t, h.Homes, "/ben/find/closed/k\u00fcste")
	must(t, ben.Files.Symlink("a", "/ben/find/k\u00fcste link"))
	const all = "find/K%C3%BCste find/z%F6/ku%CC%88ste/ find/a/b/K%C3%9CSTE%201%25"
	for _, c := range []struct {
		visitor
		target, want string
	}{
		{ben, "/ben/?search=%C3%BCst", all}, {ben, "/ben/?search=U%CC%88ST", all}, {anna, "/?search=%C3%BCst", ""},
		{ben, "/ben/find/a/?search=e%201%25", "b/K%C3%9CSTE%201%25"}, {ben, "/ben/find/?search=a%2Fb", ""},
	} {
		var found matches
		must(t, json.Unmarshal(c.send(http.StatusOK, "GET "+c.target, "").Body.Bytes(), &found))
		if got := found.summary(); got != c.want || found.Entries == nil {
			t.Errorf("%s gives %q", c.target, got)
		}
	}
	anna.send(http.StatusForbidden, "GET /ben/?search=a", "")
	ben.send(http.StatusBadRequest, "GET /ben/?search=", "")
	ben.send(http.StatusBadRequest, "GET /ben/?search=%zz", "")
	ben.send(http.StatusNotFound, "GET /ben/missing/?search=a", "")
	ben.send(http.StatusConflict, "GET /ben/find/K%C3%BCste?search=a", "")
	must(t, ben.Walks.Acquire(t.Context(), serve.WalksMax))
	defer ben.Walks.Release(serve.WalksMax)
	ben.send(http.StatusTooManyRequests, "GET /ben/?search=a", "")
}

func (h *household) testSearchesAreLimited(t *testing.T) {
	ben := h.visit(t, "ben")
	accounttest.Write(t, ben.Files, "/ben/limits/x/xx/xxx")
	ctx, abort := context.WithCancel(t.Context())
	q := &request{user: ben.User, Files: ben.Files, path: "/ben/limits", http: httptest.NewRequestWithContext(ctx, "GET", "/", nil)}
	for want, limits := range map[string]searchLimits{
		"x/ x/xx/ x/xx/xxx": {time: time.Hour, results: 3, queueBytes: queuedBytes + len("x/xx")},
		"x/ x/xx/ ...":      {time: time.Hour, results: 2, queueBytes: 1000},
		"x/ ...":            {time: time.Hour, results: 3, queueBytes: queuedBytes},
		"...":               {results: 3, queueBytes: 1000},
	} {
		if found, err := q.findNames("x", limits); err != nil || found.summary() != want {
			t.Errorf("%+v gives %q, %v", limits, found.summary(), err)
		}
	}
	abort()
	if _, err := q.findNames("x", nameSearchLimits); !errors.Is(err, context.Canceled) {
		t.Errorf("an aborted search gives %v", err)
	}
}
