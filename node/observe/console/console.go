// Package console is the web console of a node: one embedded page, and the JSON that the page polls.
//
//	GET /              the page, with console.css, console.js and its modules, and icon.svg
//	GET /api/overview  an overview; its form is private to the page. With ?recount, the folders are counted anew
//
// A request never waits for the cluster for longer than replyWait. Each part of the overview is the last reading of a
// source, with its age and the error of the last attempt. Without visitors, only the history's samples are taken.
//
// The console asks with the node's own credentials, so it must itself hide from a monitor what only admins may see.
package console

import (
	"context"
	"embed"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"dfs/admin"
	"dfs/internal/auth/pki"
	"dfs/node/observe/web"
)

// replyWait is how long a request waits for fresh readings.
const replyWait = 100 * time.Millisecond

// policy allows the page its own files and nothing else. Trusted types make the browser refuse markup from strings.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

//go:embed page
var page embed.FS

// contentTypes is explicit because package mime would follow the machine's tables.
var contentTypes = map[string]string{
	"index.html":  "text/html; charset=utf-8",
	"console.css": "text/css; charset=utf-8",
	"console.js":  "text/javascript; charset=utf-8",
	"charts.js":   "text/javascript; charset=utf-8",
	"text.js":     "text/javascript; charset=utf-8",
	"icon.svg":    "image/svg+xml",
}

// Cluster is the part of admin.Client that the console uses.
type Cluster interface {
	Status(ctx context.Context) (*admin.Status, error)
	Sessions(ctx context.Context) ([]admin.Session, error)
	ThinClients(ctx context.Context) []admin.ThinClient
	Locks(ctx context.Context, withPaths bool) (*admin.Locks, error)
	Snapshots(ctx context.Context) ([]admin.Snapshot, error)
}

var _ Cluster = (*admin.Client)(nil)

// Console is an http.Handler for the root of a web.Server.
type Console struct {
	node    string
	events  *Events
	history history

	status         *source[*admin.Status]
	sessions       *source[[]admin.Session]
	counters       *source[clientCounters]
	locks          *source[*admin.Locks]
	locksWithPaths *source[*admin.Locks]
	snapshots      *source[[]admin.Snapshot]
	folders        *source[[]Folder] // nil without ShowFolders
}

// New returns the console of the named node, or with "" that of dfs console. Its queries end with ctx.
// The charts stay empty without Sample.
func New(ctx context.Context, node string, cluster Cluster, events *Events) *Console {
	locks := func(withPaths bool) *source[*admin.Locks] {
		return newSource(ctx, func(ctx context.Context) (*admin.Locks, error) { return cluster.Locks(ctx, withPaths) })
	}
	changes := changeLog{events: events}
	return &Console{
		node: node, events: events,
		status: newSource(ctx, func(ctx context.Context) (*admin.Status, error) {
			status, err := cluster.Status(ctx)
			if err == nil {
				changes.note(status)
			}
			return status, err
		}),
		sessions: newSource(ctx, cluster.Sessions), snapshots: newSource(ctx, cluster.Snapshots),
		counters: newSource(ctx, func(ctx context.Context) (clientCounters, error) { return countersOf(ctx, cluster) }),
		locks:    locks(false), locksWithPaths: locks(true),
	}
}

// Sample adds a point to the history every sampleInterval, until ctx ends.
func (c *Console) Sample(ctx context.Context) {
	ticks := time.Tick(sampleInterval)
	for {
		wait, cancel := context.WithTimeout(ctx, sampleInterval*9/10)
		c.counters.refresh()
		c.history.add(time.Now(), c.status.read(wait), c.counters.read(wait))
		cancel()
		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
	}
}

// ServeHTTP serves the files of the page, and the overview for the role of the request.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Security-Policy", policy)
	switch r.URL.Path {
	case "/api/overview":
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(c.overview(r.Context(), r.URL.Query().Has("recount"))) // it fails only if the visitor has left
	case "/":
		serveFile(w, "index.html")
	default:
		serveFile(w, r.URL.Path[min(1, len(r.URL.Path)):])
	}
}

func serveFile(w http.ResponseWriter, name string) {
	content, err := page.ReadFile("page/" + name)
	if err != nil {
		http.Error(w, "no such page: try /, /metrics, /healthz or /readyz", http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", contentTypes[name])
	_, _ = w.Write(content) // it fails only if the visitor has left
}

func (c *Console) overview(ctx context.Context, recount bool) overview {
	v := viewer{admin: web.RoleOf(ctx) == pki.RoleAdmin, node: c.node}
	locks := c.locks
	if v.admin {
		locks = c.locksWithPaths
	}
	ctx, cancel := context.WithTimeout(ctx, replyWait)
	defer cancel()
	o := overview{Node: c.node, Admin: v.admin, Folders: c.largestFolders(v, recount)}
	var parts sync.WaitGroup
	parts.Go(func() { o.Status = partOf(v, c.status.read(ctx), v.status) })
	parts.Go(func() { o.Sessions = partOf(v, c.sessions.read(ctx), sessionsOf) })
	parts.Go(func() { o.Locks = partOf(v, locks.read(ctx), func(l *admin.Locks) *admin.Locks { return l }) })
	parts.Go(func() { o.Snapshots = partOf(v, c.snapshots.read(ctx), v.snapshots) })
	parts.Wait()
	o.Now, o.History, o.Events = time.Now().UnixMilli(), c.history.list(), v.events(c.events.list())
	return o
}
