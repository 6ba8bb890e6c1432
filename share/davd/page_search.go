package davd

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync"
	"syscall"
	"time"

	"dfs/internal/client/fileconn"
)

// searchLimits bound one search by name.
type searchLimits struct {
	time       time.Duration
	results    int
	queueBytes int // for the folders that wait to be read
	nesting    int // of folders that find the queue full, and are read at once. Each holds pages of its parent's entries
}

var (
	// singleReplyLimits suit a client that sees nothing until the search has ended.
	singleReplyLimits = searchLimits{time: 5 * time.Second, results: 1000, queueBytes: 8 << 20, nesting: 16}
	streamLimits      = searchLimits{time: time.Hour, results: 10_000, queueBytes: 8 << 20, nesting: 16}
)

const (
	// queuedBytes is what a waiting folder takes beside its path.
	queuedBytes = 64
	// progressInterval is the time between two lines of a stream that finds nothing. They also keep a proxy from timing out.
	progressInterval = 500 * time.Millisecond
)

// matches is the reply to "?search=TEXT". Each entry is [relative path, size, seconds, isDir].
//
// The reply to "?search=TEXT&stream" has one such object on each line, with the entries that were found since the line
// before. All but the last line have Progress.
type matches struct {
	More     bool            `json:"more"` // a limit has left names unsearched
	Entries  [][4]any        `json:"entries"`
	Progress *searchProgress `json:"progress,omitempty"`
}

type searchProgress struct {
	Folders int `json:"folders"` // whose reading has begun
}

// nameSearch goes breadth first, so the nearest names come first. It follows no symbolic link, and ends with its
// request. It asks only for the attributes of matches, because each inode costs the node a lock and a block.
type nameSearch struct {
	*exchange
	words    searchWords
	left     searchLimits // all but the time are counted down
	deadline time.Time
	queue    []searchFolder
	progress searchProgress
	unsent   matches
	readers  sync.WaitGroup

	isStream bool
	lastSent time.Time
}

func (s *nameSearch) serve() error {
	query := s.http.URL.Query()
	if foldedName(query.Get("search")) == "" {
		return refusal{http.StatusBadRequest, "the text to search for is empty, or not percent-encoded"}
	}
	if _, err := s.statFolder(); err != nil {
		return err
	}
	s.words = wordsOf(query.Get("search"))
	s.left = singleReplyLimits
	if query.Has("stream") && s.http.Method == http.MethodGet {
		s.isStream = true
		s.left = streamLimits
	}
	if err := s.run(); err != nil {
		return s.unlessAborted(err)
	}
	return s.unlessAborted(s.send(nil))
}

// run leaves the last matches unsent.
func (s *nameSearch) run() error {
	s.lastSent = time.Now()
	s.deadline = s.lastSent.Add(s.left.time)
	s.unsent.Entries = [][4]any{}
	defer s.readers.Wait()
	ctx, cancel := context.WithCancel(s.user.WhileLoggedIn())
	defer cancel()
	err := s.read(ctx, s.startReader(ctx, searchFolder{}))
	for err == nil && len(s.queue) > 0 {
		err = s.readQueued(ctx)
	}
	if errors.Is(err, errEnough) {
		s.unsent.More = true
		return nil
	}
	return err
}

// readQueued reads the first folders of the queue together, and visits them in order.
func (s *nameSearch) readQueued(ctx context.Context) error {
	readers := make([]*folderReader, min(len(s.queue), foldersAtOnce))
	for i := range readers {
		readers[i] = s.startReader(ctx, s.queue[i])
	}
	clear(s.queue[:len(readers)])
	s.queue = s.queue[len(readers):]
	for _, dir := range readers {
		s.left.queueBytes += queuedBytes + len(dir.path)
		if err := s.readIfPossible(ctx, dir); err != nil {
			return err
		}
	}
	return nil
}

func (s *nameSearch) readIfPossible(ctx context.Context, dir *folderReader) error {
	err := s.read(ctx, dir)
	switch {
	case errors.Is(err, syscall.EACCES), isMissing(err): // EPERM means that the login has ended
		return nil
	case errors.Is(err, syscall.ENAMETOOLONG):
		s.unsent.More = true
		return nil
	}
	return err
}

func (s *nameSearch) read(ctx context.Context, dir *folderReader) error {
	if err := s.beforeRead(); err != nil {
		return err
	}
	s.progress.Folders++
	for page := range dir.pages {
		for _, e := range page {
			if err := s.visit(ctx, dir.path, e); err != nil {
				return err
			}
		}
		if err := s.beforeRead(); err != nil {
			return err
		}
	}
	return dir.err
}

// beforeRead ends a search that has no time or no client left. Else it sends a stream's matches, because the next read
// may wait for a lock.
func (s *nameSearch) beforeRead() error {
	if !time.Now().Before(s.deadline) {
		return errEnough
	}
	if err := s.http.Context().Err(); err != nil {
		return err
	}
	hasNews := len(s.unsent.Entries) > 0 || time.Since(s.lastSent) >= progressInterval
	if !s.isStream || !hasNews {
		return nil
	}
	if err := s.send(&s.progress); err != nil {
		return err
	}
	return s.out.control.Flush()
}

func (s *nameSearch) visit(ctx context.Context, dir string, e fileconn.Found) error {
	if isTemporaryName(e.Name) {
		return nil
	}
	name := path.Join(dir, e.Name)
	if stat := e.Info; stat != nil && isFindable(stat) {
		if s.left.results == 0 {
			return errEnough
		}
		s.left.results--
		s.unsent.Entries = append(s.unsent.Entries, [4]any{escapeNames(name), stat.Size(), stat.ModTime().Unix(), stat.IsDir()})
	}
	if e.IsDir() {
		return s.enqueueOrRead(ctx, searchFolder{path: name, id: e.Dir})
	}
	return nil
}

// enqueueOrRead goes depth first while the queue is full, so a wide tree loses no folder.
func (s *nameSearch) enqueueOrRead(ctx context.Context, dir searchFolder) error {
	if bytes := queuedBytes + len(dir.path); bytes <= s.left.queueBytes {
		s.left.queueBytes -= bytes
		s.queue = append(s.queue, dir)
		return nil
	}
	if s.left.nesting == 0 {
		s.unsent.More = true
		return nil
	}
	s.left.nesting--
	defer func() { s.left.nesting++ }()
	return s.readIfPossible(ctx, s.startReader(ctx, dir))
}

// send writes one line. progress is nil for the last.
func (s *nameSearch) send(progress *searchProgress) error {
	if !s.out.started {
		s.beginJSON()
	}
	if !s.out.started && s.isStream {
		s.out.Header().Set("Content-Type", "application/x-ndjson")
		s.out.Header().Set("X-Accel-Buffering", "no") // or nginx would hold the lines back
	}
	s.unsent.Progress = progress
	err := json.NewEncoder(s.out).Encode(s.unsent)
	s.unsent.Entries = [][4]any{}
	s.lastSent = time.Now()
	return err
}

// escapeNames encodes each name of a path as a listing does.
func escapeNames(relative string) string {
	return strings.ReplaceAll(url.PathEscape(relative), "%2F", "/")
}
