package davd

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// A browser saves a download by itself only from a GET, whose URL cannot hold thousands of names. So the page posts
// the names first, and gets a short URL for their zip.

const (
	selectionLife = 10 * time.Minute
	// These limits are for all selections of an account. A further selection ends the oldest.
	selectionsMax     = 16
	selectionBytesMax = 1 << 20
)

var errNoSelection = refusal{http.StatusNotFound, "this selection has expired; select the files again"}

// selection names entries below a folder.
type selection struct {
	id, folder string
	lines      string // as posted, which takes less memory than the paths
	expiry     *time.Timer
}

// selections is ready for use.
type selections struct {
	mu        sync.Mutex
	byAccount map[string][]selection // the oldest first
}

func (s *selections) add(account, folder, lines string) (id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id = rand.Text()
	expiry := time.AfterFunc(selectionLife, func() { s.remove(account, id) })
	kept := append(s.byAccount[account], selection{id: id, folder: folder, lines: lines, expiry: expiry})
	bytes := 0
	for _, one := range kept {
		bytes += len(one.lines)
	}
	for len(kept) > selectionsMax || bytes > selectionBytesMax {
		bytes -= len(kept[0].lines)
		kept[0].expiry.Stop()
		kept = slices.Delete(kept, 0, 1)
	}
	if s.byAccount == nil {
		s.byAccount = map[string][]selection{}
	}
	s.byAccount[account] = kept
	return id
}

func (s *selections) remove(account, id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byAccount[account] = slices.DeleteFunc(s.byAccount[account], func(one selection) bool { return one.id == id })
}

func (s *selections) find(account, folder, id string) (lines string, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range s.byAccount[account] {
		if one.id == id && one.folder == folder {
			return one.lines, true
		}
	}
	return "", false
}

// parseSelection decodes one relative path from each line that is not empty.
func parseSelection(lines string) (paths []string, _ error) {
	number := 0
	for line := range strings.Lines(lines) {
		number++
		if line = strings.TrimRight(line, "\r\n"); line == "" {
			continue
		}
		relative, err := url.PathUnescape(strings.TrimSuffix(line, "/"))
		if err != nil || slices.ContainsFunc(strings.Split(relative, "/"), isNoEntryName) {
			return nil, refusal{http.StatusBadRequest,
				fmt.Sprintf("line %d of the selection is not a percent-encoded path below this folder", number)}
		}
		paths = append(paths, relative)
	}
	if len(paths) == 0 {
		return nil, refusal{http.StatusBadRequest, "the selection is empty"}
	}
	return paths, nil
}

func isNoEntryName(name string) bool {
	return name == "" || name == "." || name == ".." || len(name) > nameBytesMax || strings.Contains(name, "\x00")
}

func (p pageZip) addSelection() error {
	if _, err := p.statFolder(); err != nil {
		return err
	}
	posted, err := p.readContent(selectionBytesMax,
		"a selection holds at most 1 MiB of paths; select fewer files, or download the whole folder")
	if err != nil {
		return err
	}
	lines := string(posted)
	if _, err := parseSelection(lines); err != nil {
		return err
	}
	id := p.selections.add(p.user.Account, p.path, lines)
	return p.sendJSON(map[string]string{"href": p.href(p.path, true) + "?selection=" + id})
}

func (p pageZip) sendSelection() error {
	lines, ok := p.selections.find(p.user.Account, p.path, p.http.URL.Query().Get("selection"))
	if !ok {
		return errNoSelection
	}
	paths, err := parseSelection(lines)
	if err != nil {
		return err
	}
	return p.sendOnly(paths)
}

// byFirstName groups relative paths by their first names, and removes those. A name that is selected as a whole has no
// paths.
func byFirstName(paths []string) map[string][]string {
	groups := map[string][]string{}
	for _, relative := range paths {
		first, rest, hasRest := strings.Cut(relative, "/")
		below, isKnown := groups[first]
		if isWhole := !hasRest || isKnown && below == nil; isWhole {
			groups[first] = nil
		} else {
			groups[first] = append(below, rest)
		}
	}
	return groups
}
