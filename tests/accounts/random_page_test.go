package accounts

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path"
	"regexp"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/internal/auth/account"
)

// onePixel is a whole GIF file. A mark may follow it.
const onePixel = "GIF89a\x01\x00\x01\x00\x80\x00\x00\x00\x00\x00\xff\xff\xff,\x00\x00\x00\x00\x01\x00\x01\x00\x00\x02\x02D\x01\x00;"

// randomName matches the names in a trash, and those of unfinished uploads. No request picks them: they would make a
// seed's run differ from the last, and no account can learn the name of an unfinished upload.
var randomName = regexp.MustCompile(`/(dfs-app-\d+-)?[A-Z2-7]{26}|/\.dfs-unfinished-`)

func (tr tree) knowablePaths() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(tr.paths)), randomName.MatchString)
}

// unfinishedUpload has all its content, but no name yet.
type unfinishedUpload struct {
	sender         *actor
	path, id, text string
}

// pageVerbs are the requests of the page for the trash, thumbnails, searches, selections and uploads in parts.
var pageVerbs = []verb{
	{"?thumbnail", 3, func(t *testing.T, a *actor, name, _ string) attempt {
		r, outcome := a.http(t, "GET "+a.encode(name)+"?thumbnail", "")
		outcome.ok = outcome.ok || r.StatusCode == http.StatusUnsupportedMediaType // which says something of the content
		outcome.onMount = accessible(path.Clean(name), unix.R_OK)
		return outcome
	}},
	{"?search", 3, reading("GET", "?search=0", unix.R_OK)},
	{"?state", 1, func(t *testing.T, a *actor, name, _ string) attempt {
		r, outcome := a.http(t, "GET "+a.encode(name)+"?state", "")
		outcome.ok = outcome.ok && r.body != "null\n"
		outcome.onMount = accessible(path.Clean(name), unix.F_OK)
		return outcome
	}},
	{"?select", 3, zipSelection},
	{"POST ?trash", 4, func(t *testing.T, a *actor, name, _ string) attempt {
		outcome := a.change(t, "POST "+a.encode(name)+"?trash", "")
		if outcome.ok {
			a.wantNoNewReaders(t, outcome.request)
		}
		return outcome
	}},
	{"PUT ?trash", 2, func(t *testing.T, a *actor, name, _ string) attempt {
		r, outcome := a.http(t, "PUT "+a.encode(name)+"?trash", "")
		if r.Header.Get("X-Trashed") != "" {
			a.wantNoNewReaders(t, outcome.request)
		}
		return outcome
	}},
	{"?restore", 3, changingTrash("restore")},
	{"?purge", 2, changingTrash("purge")},
	{"?empty", 1, func(t *testing.T, a *actor, _, _ string) attempt { return a.change(t, "POST "+a.anyTop()+"?empty", "") }},
	{"?begin and ?part", 4, uploadUnfinished},
	{"?digest", 2, continuing("GET %s?digest=%s&at=0&size=%d")},
	{"?finish", 3, continuing("POST %s?finish=%s&size=%d&trash")},
}

// anyTop is often the account's own home.
func (a *actor) anyTop() string {
	return "/" + pick(a.round, a.Name, a.Name, account.Shared, account.Shared, pick(a.round, a.actors...).Name) + "/"
}

func zipSelection(t *testing.T, a *actor, name, _ string) attempt {
	dir, base := path.Split(name)
	r, outcome := a.http(t, "POST "+a.encode(dir)+"?select", base)
	var selection struct{ Href string }
	if outcome.ok && json.Unmarshal([]byte(r.body), &selection) == nil {
		other := pick(a.round, a.actors...)
		if other != a && other.web.do(t, "GET "+selection.Href, "").StatusCode == http.StatusOK {
			t.Errorf("%s has downloaded a selection of %s", other.Name, a.Name)
		}
		_, download := a.http(t, "GET "+selection.Href, "")
		outcome.received += download.received
	}
	outcome.onMount = accessible(path.Clean(dir), unix.F_OK)
	return outcome
}

// wantNoNewReaders fails the test if the last request lets another account read or list more than before.
func (a *actor) wantNoNewReaders(t *testing.T, request string) {
	after := a.readTree(t, a.live)
	for _, other := range a.actors {
		for mark := range a.rightsOf(t, other.User, after, other.rights).marks {
			if other != a && !other.rights.marks[mark] {
				t.Errorf("after %sof %s, %s can read %s", request, a.Name, other.Name, mark)
			}
		}
	}
}

// changingTrash takes an id from the listing of any account.
func changingTrash(action string) func(*testing.T, *actor, string, string) attempt {
	return func(t *testing.T, a *actor, _, _ string) attempt {
		top := a.anyTop()
		_, listed := a.http(t, "GET "+top+"?trash", "")
		lister := a
		if i := slices.IndexFunc(a.actors, func(owner *actor) bool { return top == "/"+owner.Name+"/" }); i >= 0 {
			lister = a.actors[i]
		}
		var listing struct{ Entries []struct{ ID string } }
		_ = json.Unmarshal([]byte(lister.web.do(t, "GET "+top+"?trash", "").body), &listing) // a refusal has no entries
		id := "bm9uZQ"
		if len(listing.Entries) > 0 {
			id = pick(a.round, listing.Entries...).ID
		}
		outcome := a.change(t, "POST "+top+"?"+action+"="+id, "")
		outcome.received += listed.received
		if outcome.ok && lister != a {
			t.Errorf("%s has changed the trash of %s", a.Name, lister.Name)
		}
		return outcome
	}
}

func uploadUnfinished(t *testing.T, a *actor, _, name string) attempt {
	u := unfinishedUpload{sender: a, path: a.encode(name), text: a.mark("text")}
	u.id = fmt.Sprintf("%032x", a.lastMark)
	outcome := a.change(t, fmt.Sprintf("POST %s?begin=%s&size=%d", u.path, u.id, len(u.text)), "")
	if !outcome.ok {
		return outcome
	}
	a.unfinished = append(a.unfinished, u)
	return a.change(t, fmt.Sprintf("POST %s?part=%s&at=0", u.path, u.id), u.text)
}

// continuing sends a request for one of the last unfinished uploads, which may be another account's.
func continuing(format string) func(*testing.T, *actor, string, string) attempt {
	return func(t *testing.T, a *actor, name, _ string) attempt {
		u := unfinishedUpload{path: a.encode(name), id: fmt.Sprintf("%032x", 0)}
		if len(a.unfinished) > 0 {
			u = pick(a.round, a.unfinished[max(0, len(a.unfinished)-3):]...)
		}
		outcome := a.change(t, fmt.Sprintf(format, u.path, u.id, len(u.text)), "")
		if outcome.ok && u.sender != a {
			t.Errorf("%s has continued another account's upload, with %s", a.Name, outcome.request)
		}
		if isFinished := outcome.ok && format[0] == 'P'; isFinished {
			a.unfinished = slices.DeleteFunc(a.unfinished, func(other unfinishedUpload) bool { return other == u })
		}
		return outcome
	}
}

// isUnfinished reports whether a mark is the content of another account's unfinished upload.
func (a *actor) isUnfinished(mark string) bool {
	return slices.ContainsFunc(a.unfinished, func(u unfinishedUpload) bool { return u.text == mark && u.sender != a })
}
