package davd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"dfs/share"
	"dfs/tests/support/accounttest"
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
		found := decode[matches](c.visitor, http.StatusOK, "GET "+c.target)
		if got := found.summary(); got != c.want || found.Entries == nil {
			t.Errorf("%s gives %q", c.target, got)
		}
	}
	anna.send(http.StatusForbidden, "GET /ben/?search=a", "")
	ben.send(http.StatusBadRequest, "GET /ben/?search=", "")
	ben.send(http.StatusBadRequest, "GET /ben/?search=%zz", "")
	ben.send(http.StatusNotFound, "GET /ben/missing/?search=a", "")
	ben.send(http.StatusConflict, "GET /ben/find/K%C3%BCste?search=a", "")
	must(t, ben.Walks.Acquire(t.Context(), share.WalksMax))
	defer ben.Walks.Release(share.WalksMax)
	ben.send(http.StatusTooManyRequests, "GET /ben/?search=a", "")
}

func (h *household) testSearchByWords(t *testing.T) {
	ben := h.visit(t, "ben")
	const tax, city, cloud = "M\u00fcller tax_2024.pdf", "\u0141o\u0301dz\u0301 Stra\u00dfe S\u00f8ren", "\u304f\u3082"
	accounttest.Write(t, ben.Files, "/ben/words/"+tax, "/ben/words/"+city, "/ben/words/"+cloud)
	for text, want := range map[string]string{
		"tax 2024": tax, "muller": tax, " 2024\u3000M\u00dcLLER  t\u00e1x ": tax, "tax 2025": "", "tax lodz": "",
		"soren STRASSE lodz": city, "\u304f": cloud, "\u3050": "", "\u0301": "",
	} {
		found := decode[matches](ben, http.StatusOK, "GET /ben/words/?search="+url.QueryEscape(text))
		if got := found.summary(); got != escapeNames(want) {
			t.Errorf("%q gives %q", text, got)
		}
	}
}

// watchedReply calls onFlush with each part of a reply that is sent on its own.
type watchedReply struct {
	*httptest.ResponseRecorder
	onFlush func(part string)
}

func (r watchedReply) Flush() { r.onFlush(string(r.Body.Next(r.Body.Len()))) }

// streamSearch returns the parts of the reply, and whether the share has aborted it.
func (v visitor) streamSearch(ctx context.Context, target string, onFlush func()) (parts []string, isAborted bool) {
	request := httptest.NewRequestWithContext(ctx, "GET", target+"&stream", nil)
	request.SetBasicAuth(v.Account, accounttest.Password)
	reply := watchedReply{httptest.NewRecorder(), func(part string) {
		var found matches
		must(v.T, json.Unmarshal([]byte(part), &found))
		if len(found.Entries) > 0 { // a slow machine also sends progress alone
			parts = append(parts, found.summary())
			onFlush()
		}
	}}
	defer func() { isAborted = recover() == http.ErrAbortHandler }()
	v.share.ServeHTTP(reply, request)
	return append(parts, reply.Body.String()), false
}

func (h *household) testAStreamedSearch(t *testing.T) {
	ben := h.visit(t, "ben")
	accounttest.Write(t, ben.Files, "/ben/stream/x1", "/ben/stream/a/x2", "/ben/stream/a/b/c/other")
	// The search finds x3 only if it has sent x1 before it reads the deepest folder.
	parts, _ := ben.streamSearch(t.Context(), "/ben/stream/?search=x", sync.OnceFunc(func() {
		accounttest.Write(t, ben.Files, "/ben/stream/a/b/c/x3")
	}))
	if want := []string{"x1", "a/x2", "a/b/c/x3", `{"more":false,"entries":[]}` + "\n"}; !slices.Equal(parts, want) {
		t.Errorf("the reply has the parts %q", parts)
	}
	ctx, leave := context.WithCancel(t.Context())
	if parts, isAborted := ben.streamSearch(ctx, "/ben/stream/?search=x", leave); len(parts) != 1 || !isAborted {
		t.Errorf("after its client has left, the search sends %q; aborted: %t", parts, isAborted)
	}
	if !ben.Walks.TryAcquire(share.WalksMax) {
		t.Fatal("the search still counts against the account")
	}
	ben.Walks.Release(share.WalksMax)
	ben.send(http.StatusNotFound, "GET /ben/missing/?search=a&stream", "")
	plain := ben.send(http.StatusOK, "GET /ben/stream/?search=x2", "").Body.String()
	if !regexp.MustCompile(`^{"more":false,"entries":\[\["a/x2",\d+,\d+,false]]}\n$`).MatchString(plain) {
		t.Errorf("a search without a stream gives %s", plain)
	}
}

func (h *household) testSearchesAreLimited(t *testing.T) {
	ben := h.visit(t, "ben")
	accounttest.Write(t, ben.Files, "/ben/limits/x/xx/xxx")
	ctx, abort := context.WithCancel(t.Context())
	x := &exchange{user: ben.User, Files: ben.Files, path: "/ben/limits",
		http: httptest.NewRequestWithContext(ctx, "GET", "/", nil)}
	search := func(limits searchLimits) (string, error) {
		s := nameSearch{exchange: x, words: wordsOf("x"), left: limits}
		err := s.run()
		return s.unsent.summary(), err
	}
	for _, c := range []struct {
		want   string
		limits searchLimits
	}{
		{"x/ x/xx/ x/xx/xxx", searchLimits{time: time.Hour, results: 3, queueBytes: queuedBytes + len("x/xx")}},
		{"x/ x/xx/ ...", searchLimits{time: time.Hour, results: 2, queueBytes: 1000}},
		{"x/ ...", searchLimits{time: time.Hour, results: 3, queueBytes: queuedBytes}},
		{"x/ x/xx/ x/xx/xxx", searchLimits{time: time.Hour, results: 3, nesting: 2}},
		{"x/ x/xx/ ...", searchLimits{time: time.Hour, results: 3, nesting: 1}},
		{"...", searchLimits{results: 3, queueBytes: 1000}},
	} {
		if got, err := search(c.limits); err != nil || got != c.want {
			t.Errorf("%+v gives %q, %v", c.limits, got, err)
		}
	}
	abort()
	if _, err := search(singleReplyLimits); !errors.Is(err, context.Canceled) {
		t.Errorf("an aborted search gives %v", err)
	}
}

func (h *household) testASearchNeedsPermissions(t *testing.T) {
	ben := h.visit(t, "ben")
	accounttest.Write(t, ben.Files, "/ben/modes/open/x", "/ben/modes/blind/x", "/ben/modes/shut/x1",
		"/ben/modes/shut/x2", "/ben/modes/shut/x3")
	must(t, ben.Files.Chmod("/ben/modes/blind", 0o100))
	must(t, ben.Files.Chmod("/ben/modes/shut", 0o400))
	if got := decode[matches](ben, http.StatusOK, "GET /ben/modes/?search=x").summary(); got != "open/x" {
		t.Errorf("the search gives %q", got)
	}
	ben.send(http.StatusForbidden, "GET /ben/modes/shut/?search=none", "")
	if got := decode[matches](h.visit(t, "anna"), http.StatusOK, "GET /?search=ben").summary(); got != "" {
		t.Errorf("another account finds %q", got)
	}
}

func (h *household) testFoldersChangeDuringASearch(t *testing.T) {
	ben := h.visit(t, "ben")
	accounttest.Write(t, ben.Files, "/ben/busy/x", "/ben/busy/moved/x", "/ben/busy/swapped/x", "/ben/busy/removed/x",
		"/ben/busy/kept/x")
	parts, _ := ben.streamSearch(t.Context(), "/ben/busy/?search=x", sync.OnceFunc(func() {
		must(t, ben.Files.Rename("/ben/busy/moved", "/ben/busy/kept/.dfs-1"))
		must(t, ben.Files.Rename("/ben/busy/swapped", "/ben/busy/kept/.dfs-2"))
		must(t, ben.Files.Mkdir("/ben/busy/swapped", 0o700))
		must(t, ben.Files.RemoveAll("/ben/busy/removed"))
	}))
	if want := []string{"x", "kept/x", `{"more":false,"entries":[]}` + "\n"}; !slices.Equal(parts, want) {
		t.Errorf("the reply has the parts %q", parts)
	}
}

func (h *household) testASearchOfSnapshots(t *testing.T) {
	ben := h.visit(t, "ben")
	accounttest.Write(t, ben.Files, "/ben/past/needle")
	_, err := h.Admin.CreateSnapshot(t.Context(), "searched")
	must(t, err)
	must(t, ben.Files.RemoveAll("/ben/past"))
	parts, _ := ben.streamSearch(t.Context(), "/.dfs/snapshots/?search=needle", func() {})
	if len(parts) != 2 || parts[0] != "searched/ben/past/needle" {
		t.Errorf("the reply has the parts %q", parts)
	}
	must(t, h.Admin.RemoveSnapshot(t.Context(), "searched"))
}

func (h *household) testASearchFetchesOnlyNames(t *testing.T) {
	ben := h.visit(t, "ben")
	const files = 3 * (foldersAtOnce + 2)
	for i := range files {
		accounttest.Write(t, ben.Files, fmt.Sprintf("/ben/wide/%d/x%d", i/3, i))
	}
	cost := func(text string, want int) int64 {
		before := h.SentBytes.Load()
		parts, _ := ben.streamSearch(t.Context(), "/ben/wide/?search="+text, func() {})
		if found := strings.Fields(strings.Join(parts[:len(parts)-1], " ")); len(found) != want {
			t.Errorf("%q finds %q", text, found)
		}
		return h.SentBytes.Load() - before
	}
	if all, one := cost("x", files), cost("x17", 1); one > all*2/3 {
		t.Errorf("the node sends %d bytes for one match, and %d for all", one, all)
	}
}
