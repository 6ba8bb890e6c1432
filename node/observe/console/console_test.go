package console

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/admin"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/pki"
	"dfs/internal/base/stats"
	"dfs/node/observe/web"
)

// fake is a cluster that commits 1,000 bytes a second, of which one mount reads half. Every path has the word secret.
type fake struct {
	start   time.Time
	hangs   atomic.Bool
	term    atomic.Uint64
	queries atomic.Int64
}

func (f *fake) reply(ctx context.Context) (seconds uint64, err error) {
	if f.queries.Add(1); f.hangs.Load() {
		<-ctx.Done()
		return 0, errors.New("open /secret/error: i/o timeout")
	}
	return uint64(time.Since(f.start).Seconds()), nil
}

func (f *fake) Status(ctx context.Context) (*admin.Status, error) {
	seconds, err := f.reply(ctx)
	leader := &raftstore.Status{Term: f.term.Load(), BytesSinceRestart: int64(seconds) * 1000, Failure: "sync /secret/failure"}
	leader.Stats = new(raftstore.Stats)
	leader.Stats.Commit.Counts[12] = seconds
	return &admin.Status{Verdict: admin.Degraded, Cause: "node a has failed: write /my secret/cause", Leader: leader,
		Warnings:  []admin.Warning{{Subject: "/secret/subject", Cause: "/secret/warning"}},
		Snapshots: &admin.SnapshotStatus{Error: "data/secret/schedule"},
		Nodes:     []admin.Node{{Details: leader}, {Error: "read /secret/node"}}}, err
}

func (f *fake) Sessions(ctx context.Context) ([]admin.Session, error) {
	seconds, err := f.reply(ctx)
	counters := &admin.SessionCounters{ReadBytes: seconds * 500, WrittenBytes: seconds * 7000}
	counters.Latency.Counts[10] = seconds
	sessions := []admin.Session{{Usage: &admin.SessionUsage{Counters: counters}}, {}}
	sessions[1].ID = 1
	return sessions, err
}

func (f *fake) ThinClients(context.Context) []admin.ThinClient {
	counters := &admin.SessionCounters{WrittenBytes: uint64(time.Since(f.start).Seconds()) * 2000}
	return []admin.ThinClient{{Usage: admin.SessionUsage{Counters: counters}}}
}

func (f *fake) Locks(ctx context.Context, withPaths bool) (*admin.Locks, error) {
	_, err := f.reply(ctx)
	lock := admin.Lock{Inode: 7}
	if withPaths {
		lock.Path = "/secret/lock"
	}
	return &admin.Locks{Locks: []admin.Lock{lock}}, err
}

func (f *fake) Snapshots(ctx context.Context) ([]admin.Snapshot, error) {
	_, err := f.reply(ctx)
	return []admin.Snapshot{{Name: "secret-snapshot"}}, err
}

// simulate runs test in virtual time.
func simulate(t *testing.T, test func(*testing.T, *Console, *fake)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{start: time.Now()}
		test(t, New(t.Context(), "a", f, new(Events)), f)
	})
}

func get(c *Console, role pki.Role, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	c.ServeHTTP(w, httptest.NewRequestWithContext(web.WithRole(context.Background(), role), http.MethodGet, path, nil))
	return w
}

func poll(t *testing.T, c *Console) (o overview) {
	t.Helper()
	if err := json.Unmarshal(get(c, pki.RoleMonitor, "/api/overview").Body.Bytes(), &o); err != nil {
		t.Fatal(err)
	}
	return o
}

func TestOnlyAdminsSeePaths(t *testing.T) {
	simulate(t, func(t *testing.T, c *Console, f *fake) {
		c.events.Tee(slog.New(slog.DiscardHandler)).With("dir", "secret-dir").Warn("cannot open /secret/message",
			"err", errors.New("no secret-name"), slog.Group("g", "file", "secret-group"), "blocks", 4711)
		check := func(secrets ...string) {
			forAdmin := get(c, pki.RoleAdmin, "/api/overview").Body.String()
			for _, secret := range secrets {
				if !strings.Contains(forAdmin, secret) {
					t.Errorf("an admin does not see %q", secret)
				}
			}
			if body := get(c, pki.RoleMonitor, "/api/overview").Body.String(); strings.Contains(body, "secret") ||
				!strings.Contains(body, "4711") || !strings.Contains(body, "node a has failed") {
				t.Errorf("a monitor gets %s", body)
			}
		}
		check("secret/cause", "secret/failure", "secret/node", "secret/schedule", "secret/lock", "secret-snapshot",
			"secret/message", "secret-dir", "secret-name", "secret-group", "secret/warning", "secret/subject")
		f.hangs.Store(true)
		time.Sleep(refreshAfter)
		check()
		time.Sleep(queryTimeout)
		check("secret/error")
	})
}

func TestTextForMonitors(t *testing.T) {
	for text, want := range map[string]string{
		"dial tcp: i/o timeout, at 1 Mbit/s":     "dial tcp: i/o timeout, at 1 Mbit/s",
		"i/o error in /srv/two words: no space":  "i/o error in [hidden: run dfs console as an admin]",
		`open "my files/report": no such file`:   "open [hidden: run dfs console as an admin]",
		"write data/i/o: input/output error":     "write [hidden: run dfs console as an admin]",
		"first line\n/srv/a\nb: has a line feed": "first line\n[hidden: run dfs console as an admin]",
	} {
		if got := (viewer{}).text(text); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}

func TestRepliesWhileTheClusterHangs(t *testing.T) {
	simulate(t, func(t *testing.T, c *Console, f *fake) {
		poll(t, c)
		f.hangs.Store(true)
		time.Sleep(time.Minute)
		var o overview
		for range 50 {
			start := time.Now()
			if o = poll(t, c); time.Since(start) > replyWait {
				t.Fatalf("a reply took %v", time.Since(start))
			}
		}
		if s := o.Sessions; s.Data == nil || s.Data.Total != 2 || s.AgeMillis != 65_000 {
			t.Errorf("the sessions are %+v, want the old list with its age", s)
		}
		if n := f.queries.Load(); n != 8 {
			t.Errorf("%d queries, want two of each of the four sources", n)
		}
		f.hangs.Store(false)
		time.Sleep(queryTimeout)
		if s := poll(t, c).Sessions; s.AgeMillis != 0 || s.Error != "" {
			t.Errorf("after the recovery, the sessions are %+v", s)
		}
	})
}

// Pooled data passes no log, so only the counters of the mount and the thin client have it.
func TestThroughputIncludesThePool(t *testing.T) {
	simulate(t, func(t *testing.T, c *Console, _ *fake) {
		go c.Sample(t.Context())
		time.Sleep(sampleInterval + time.Second)
		if text, err := json.Marshal(c.history.list()); err != nil || !strings.Contains(string(text), `"written":9000`) {
			t.Errorf("the history is %s, %v", text, err)
		}
	})
}

func TestHistoryKeepsAnHourAndLeavesGaps(t *testing.T) {
	simulate(t, func(t *testing.T, c *Console, f *fake) {
		go c.Sample(t.Context())
		last := func(after time.Duration) point {
			time.Sleep(after)
			points := c.history.list()
			return points[len(points)-1]
		}
		p := last(2*time.Hour + time.Second)
		if *p.Committed != 1000 || *p.Read != 500 || p.Operation.P99 > stats.UpperBound(10) || p.Operation.Median < stats.UpperBound(9) {
			t.Errorf("committed %v, read %v, operations %v", *p.Committed, *p.Read, p.Operation)
		}
		if p.Commit == nil || p.Commit.Median != 3072*time.Microsecond {
			t.Errorf("the commit latency is %v", p.Commit)
		}
		if points := c.history.list(); len(points) != 360 || p.Time-points[0].Time != 3590_000 {
			t.Errorf("%d points over %d ms", len(points), p.Time-points[0].Time)
		}
		f.term.Add(1)
		if p := last(sampleInterval); p.Committed != nil || p.Read == nil {
			t.Errorf("across an election: %+v", p)
		}
		f.hangs.Store(true)
		if p := last(time.Minute); p != (point{Time: p.Time}) {
			t.Errorf("without replies: %+v", p)
		}
		f.hangs.Store(false)
		if p := last(time.Minute); p.Committed == nil || *p.Committed != 1000 {
			t.Errorf("after the recovery: %+v", p)
		}
	})
}

func TestEventsAreBounded(t *testing.T) {
	var events Events
	var out bytes.Buffer
	log := events.Tee(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelError})))
	for i := range 2 * eventsMax {
		log.Info(fmt.Sprint("event ", i))
		log.Warn("repeated", "text", strings.Repeat("é", 5000))
		log.Debug("not notable")
	}
	list := events.list()
	if len(list) != eventsMax || list[0].Count != 2*eventsMax || list[1].Message != "event 199" ||
		len(list[0].Details[0].Value) > textBytesMax+len("…") {
		t.Errorf("%d events, beginning with %+v", len(list), list[:2])
	}
	if log.Error("logged"); strings.Count(out.String(), "\n") != 1 {
		t.Errorf("the log ignores its level:\n%s", &out)
	}
}

func TestServesEveryFileWithThePolicy(t *testing.T) {
	c := New(t.Context(), "a", new(fake), new(Events))
	files, err := fs.ReadDir(page, "page")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		w := get(c, pki.RoleMonitor, "/"+file.Name())
		if w.Code != http.StatusOK || w.Header().Get("Content-Type") == "" || w.Header().Get("Content-Security-Policy") != policy {
			t.Errorf("%s: %d, %v", file.Name(), w.Code, w.Header())
		}
	}
	for _, path := range []string{"/missing", "/../console.go", "/."} {
		if code := get(c, pki.RoleMonitor, path).Code; code != http.StatusNotFound {
			t.Errorf("%s: %d", path, code)
		}
	}
}
