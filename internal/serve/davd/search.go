package davd

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"syscall"
	"time"
)

// searchLimits bound one search by name.
type searchLimits struct {
	time       time.Duration
	results    int
	queueBytes int // for the folders that wait to be read
}

var nameSearchLimits = searchLimits{time: 5 * time.Second, results: 1000, queueBytes: 8 << 20}

// queuedBytes is what a waiting folder takes beside its path.
const queuedBytes = 32

// matches is the reply to a search by name. Each entry is [relative path, size, seconds, isDir].
type matches struct {
	More    bool     `json:"more"` // a limit has left names unsearched
	Entries [][4]any `json:"entries"`
}

// nameSearch goes breadth first, so a limit cuts off the deepest names. It follows no symbolic link.
type nameSearch struct {
	*request
	text     string       // folded
	left     searchLimits // only queueBytes is counted down
	deadline time.Time
	queue    []string // relative paths
	found    matches
}

func (q *request) searchNames() error {
	text := foldedName(q.http.URL.Query().Get("search"))
	if text == "" {
		return refusal{http.StatusBadRequest, "the text to search for is empty, or not percent-encoded"}
	}
	if _, err := q.statFolder(); err != nil {
		return err
	}
	found, err := q.findNames(text, nameSearchLimits)
	if err != nil {
		return q.unlessAborted(err)
	}
	q.beginJSON()
	return json.NewEncoder(q.out).Encode(found)
}

func (q *request) findNames(text string, limits searchLimits) (matches, error) {
	s := nameSearch{request: q, text: text, left: limits, deadline: time.Now().Add(limits.time),
		found: matches{Entries: [][4]any{}}}
	err := s.read("")
	for err == nil && len(s.queue) > 0 {
		dir := s.queue[0]
		s.queue[0] = ""
		s.queue = s.queue[1:]
		s.left.queueBytes += queuedBytes + len(dir)
		switch err = s.read(dir); {
		case errors.Is(err, syscall.EACCES), isMissing(err): // EPERM means that the login has ended
			err = nil
		case errors.Is(err, syscall.ENAMETOOLONG):
			s.found.More = true
			err = nil
		}
	}
	if errors.Is(err, errEnough) {
		s.found.More = true
		return s.found, nil
	}
	return s.found, err
}

func (s *nameSearch) checkTime() error {
	if !time.Now().Before(s.deadline) {
		return errEnough
	}
	return s.http.Context().Err()
}

func (s *nameSearch) read(dir string) error {
	if err := s.checkTime(); err != nil {
		return err
	}
	return s.eachEntry(path.Join(s.path, dir), func(stat os.FileInfo) error {
		if isTemporary(stat.Name()) || !stat.IsDir() && !stat.Mode().IsRegular() {
			return s.checkTime()
		}
		name := path.Join(dir, stat.Name())
		if stat.IsDir() {
			s.enqueue(name)
		}
		if strings.Contains(foldedName(stat.Name()), s.text) {
			if len(s.found.Entries) == s.left.results {
				return errEnough
			}
			s.found.Entries = append(s.found.Entries, [4]any{escapeNames(name), stat.Size(), stat.ModTime().Unix(), stat.IsDir()})
		}
		return s.checkTime()
	})
}

func (s *nameSearch) enqueue(dir string) {
	bytes := queuedBytes + len(dir)
	if bytes > s.left.queueBytes {
		s.found.More = true
		return
	}
	s.left.queueBytes -= bytes
	s.queue = append(s.queue, dir)
}

// escapeNames encodes each name of a path as a listing does.
func escapeNames(relative string) string {
	return strings.ReplaceAll(url.PathEscape(relative), "%2F", "/")
}
