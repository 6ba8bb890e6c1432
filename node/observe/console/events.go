package console

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"dfs/admin"
	"dfs/internal/base/escape"
)

// The limits of Events.
const (
	eventsMax    = 100
	detailsMax   = 12  // of one event
	textBytesMax = 400 // of a message or a detail
	// repeatPeriod is how long after an event the same message counts as a repeat, and replaces it.
	repeatPeriod = time.Minute
)

type event struct {
	Time    int64    `json:"time"` // Unix milliseconds, of the last repeat
	Level   string   `json:"level"`
	Message string   `json:"message"`
	Count   int      `json:"count"`
	Details []detail `json:"details"`
}

type detail struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	public bool   // it cannot contain a path or a file name
}

// Events keeps the most recent log records of a node, and the changes that its console has seen in the cluster.
// The zero value is ready for concurrent use.
type Events struct {
	mu     sync.Mutex
	recent []event // oldest first
}

// Tee returns a logger that writes to log, and adds the records from the level info upwards to e.
func (e *Events) Tee(log *slog.Logger) *slog.Logger {
	return slog.New(&tee{next: log.Handler(), events: e})
}

func (e *Events) add(at time.Time, level slog.Level, message string, details []detail) {
	added := event{Time: at.UnixMilli(), Level: strings.ToLower(level.String()), Message: clip(message), Count: 1, Details: details}
	e.mu.Lock()
	defer e.mu.Unlock()
	if i := slices.IndexFunc(e.recent, func(old event) bool {
		return old.Message == added.Message && added.Time-old.Time < repeatPeriod.Milliseconds()
	}); i >= 0 {
		added.Count += e.recent[i].Count
		e.recent = slices.Delete(e.recent, i, i+1)
	}
	e.recent = append(slices.Delete(e.recent, 0, max(0, len(e.recent)+1-eventsMax)), added)
}

// list returns a copy, newest first.
func (e *Events) list() []event {
	e.mu.Lock()
	defer e.mu.Unlock()
	list := slices.Clone(e.recent)
	slices.Reverse(list)
	return list
}

func clip(text string) string { return escape.Shorten(text, textBytesMax) }

// tee is the slog.Handler behind Events.Tee. Events show attributes without the names of their groups.
type tee struct {
	next   slog.Handler
	events *Events
	attrs  []slog.Attr
}

func (t *tee) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo || t.next.Enabled(ctx, level)
}

func (t *tee) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &tee{next: t.next.WithAttrs(attrs), events: t.events, attrs: slices.Concat(t.attrs, attrs)}
}

func (t *tee) WithGroup(name string) slog.Handler {
	return &tee{next: t.next.WithGroup(name), events: t.events, attrs: t.attrs}
}

func (t *tee) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelInfo {
		attrs := append(slices.Collect(r.Attrs), t.attrs...)
		var details []detail
		for _, a := range attrs[:min(len(attrs), detailsMax)] {
			details = append(details, detailOf(a))
		}
		t.events.add(r.Time, r.Level, r.Message, details)
	}
	if !t.next.Enabled(ctx, r.Level) {
		return nil
	}
	return t.next.Handle(ctx, r)
}

// publicKeys name the attributes whose text is a node's name, an address or a number.
var publicKeys = []string{"id", "node", "leader", "address", "listen", "session", "writer", "epoch", "term"}

// detailOf treats all other text as private: an error can contain a file name that nothing marks as one.
func detailOf(a slog.Attr) detail {
	value := a.Value.Resolve()
	text := value.Kind() == slog.KindString || value.Kind() == slog.KindAny || value.Kind() == slog.KindGroup
	return detail{Key: clip(a.Key), Value: clip(value.String()), public: !text || slices.Contains(publicKeys, a.Key)}
}

// changeLog adds an event for each difference between two consecutive statuses.
type changeLog struct {
	events *Events
	last   *admin.Status
}

func (c *changeLog) note(s *admin.Status) {
	last := c.last
	if c.last = s; last == nil {
		return
	}
	report := func(good bool, message string) {
		level := slog.LevelWarn
		if good {
			level = slog.LevelInfo
		}
		c.events.add(time.Now(), level, message, nil)
	}
	for _, n := range s.Nodes {
		i := slices.IndexFunc(last.Nodes, func(old admin.Node) bool { return old.ID == n.ID })
		if n.IsMember() && i >= 0 && last.Nodes[i].State != n.State {
			report(n.State == admin.StateUp, fmt.Sprintf("node %s is %s", n.ID, n.State))
		}
	}
	noteDisks(last.Pool, s.Pool, report)
	if s.Leader != nil && (last.Leader == nil || last.Leader.Node != s.Leader.Node) {
		report(true, fmt.Sprintf("node %s is the leader", s.Leader.Node))
	}
	if s.Verdict != last.Verdict {
		report(s.Verdict == admin.Healthy, fmt.Sprintf("the cluster is %s", s.Verdict))
	}
}
