// Package inotify records the events that a program gets from the kernel, for tests and benchmarks.
package inotify

import (
	"encoding/binary"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// changes are the events that a change raises, without those that a reader raises too.
const changes = unix.IN_ALL_EVENTS &^ (unix.IN_ACCESS | unix.IN_OPEN | unix.IN_CLOSE_NOWRITE)

var names = map[uint32]string{
	unix.IN_CREATE: "CREATE", unix.IN_MODIFY: "MODIFY", unix.IN_ATTRIB: "ATTRIB", unix.IN_CLOSE_WRITE: "CLOSE_WRITE",
	unix.IN_DELETE: "DELETE", unix.IN_MOVED_FROM: "MOVED_FROM", unix.IN_MOVED_TO: "MOVED_TO",
	unix.IN_DELETE_SELF: "DELETE_SELF", unix.IN_MOVE_SELF: "MOVE_SELF", unix.IN_Q_OVERFLOW: "OVERFLOW",
}

// Event is one event.
type Event struct {
	Kind   string // such as CLOSE_WRITE
	Path   string // the watch's label, joined with the event's name
	IsDir  bool
	Cookie uint32
	Time   time.Time
}

// String returns a text such as "CREATE a/b". A directory ends with a slash.
func (e Event) String() string {
	if e.IsDir {
		return e.Kind + " " + e.Path + "/"
	}
	return e.Kind + " " + e.Path
}

// Watcher is one inotify instance. It is safe for concurrent use.
type Watcher struct {
	fd      int
	file    *os.File
	root    string // if set, new directories get a watch
	reading sync.WaitGroup

	mu     sync.Mutex
	labels map[uint32]string
	events []Event
}

// New returns a Watcher without watches, which ends with the test.
func New(t testing.TB) *Watcher { return start(t, "") }

// Recursive watches root, and each directory that appears below it. A label is the path from root at that time. It never
// lists a directory, so it learns of a file only through an event.
func Recursive(t testing.TB, root string) *Watcher {
	w := start(t, root)
	if err := w.Add(root, "."); err != nil {
		t.Fatal(err)
	}
	return w
}

func start(t testing.TB, root string) *Watcher {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		t.Fatal(err)
	}
	w := &Watcher{fd: fd, file: os.NewFile(uintptr(fd), "inotify"), root: root, labels: map[uint32]string{}}
	w.reading.Go(w.read)
	t.Cleanup(w.Close)
	return w
}

// Close returns when the watcher uses no file system any more.
func (w *Watcher) Close() {
	_ = w.file.SetReadDeadline(time.Now()) // it fails after an earlier Close
	w.reading.Wait()
	_ = w.file.Close()
}

// Add watches a file or a directory, or changes the label of its watch.
func (w *Watcher) Add(name, label string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	wd, err := unix.InotifyAddWatch(w.fd, name, changes|unix.IN_DONT_FOLLOW)
	if err == nil {
		w.labels[uint32(wd)] = label
	}
	return err
}

func (w *Watcher) read() {
	buffer := make([]byte, 64<<10)
	for {
		n, err := w.file.Read(buffer)
		if err != nil {
			return
		}
		for rest := buffer[:n]; len(rest) > 0; {
			var raw unix.InotifyEvent
			start, _ := binary.Decode(rest, binary.NativeEndian, &raw) // the kernel returns whole events
			end := start + int(raw.Len)
			w.record(raw, strings.TrimRight(string(rest[start:end]), "\x00"))
			rest = rest[end:]
		}
	}
}

// record splits an event with several kinds.
func (w *Watcher) record(raw unix.InotifyEvent, name string) {
	w.mu.Lock()
	e := Event{Path: path.Join(w.labels[uint32(raw.Wd)], name), IsDir: raw.Mask&unix.IN_ISDIR != 0, Cookie: raw.Cookie,
		Time: time.Now()}
	for bit := uint32(1); bit != 0; bit <<= 1 {
		e.Kind = names[raw.Mask&bit]
		if e.Kind != "" {
			w.events = append(w.events, e)
		}
	}
	w.mu.Unlock()
	if hasAppeared := raw.Mask&(unix.IN_CREATE|unix.IN_MOVED_TO) != 0; hasAppeared && e.IsDir && w.root != "" {
		_ = w.Add(path.Join(w.root, e.Path), e.Path) // it may be gone again
	}
}

// Take removes and returns the events so far.
func (w *Watcher) Take() []Event {
	w.mu.Lock()
	defer w.mu.Unlock()
	events := w.events
	w.events = nil
	return events
}

// Until waits for an event whose String is last. It removes and returns the events up to that one.
func (w *Watcher) Until(t testing.TB, last string, within time.Duration) []Event {
	t.Helper()
	var taken []Event
	for deadline := time.Now().Add(within); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		events := w.Take()
		if i := slices.IndexFunc(events, func(e Event) bool { return e.String() == last }); i >= 0 {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.events = slices.Concat(events[i+1:], w.events)
			return append(taken, events[:i+1]...)
		}
		taken = append(taken, events...)
	}
	t.Fatalf("no event %q within %v; the last of %d others: %q", last, within, len(taken), taken[max(0, len(taken)-20):])
	return nil
}
