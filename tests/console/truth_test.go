package console

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/pki"
	"dfs/node/observe/console"
	"dfs/pool/report"
	"dfs/tests/support/chromium"
)

// twoBoxes is a cluster with a pool, in a state that the test chooses.
type twoBoxes struct {
	sleepingLaptop
	change func(*admin.Status)
	hangs  atomic.Bool
}

func (c *twoBoxes) Status(ctx context.Context) (*admin.Status, error) {
	if c.hangs.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	s := &admin.Status{Verdict: admin.Degraded, Cause: "one more failure stops the file system",
		Next:       "add a third node with dfs join, after dfs token create --role node",
		Leader:     &raftstore.Status{Space: blockstore.Space{CapacityBlocks: 1 << 24, UsedBlocks: 1 << 20}},
		Pool:       &report.Pool{Copies: 2, Safety: report.Safety{Survives: 1}, UsedBytes: 896 << 30},
		Space:      &admin.Space{SizeBytes: 960 << 30, UsedBytes: 900 << 30, AvailableBytes: 47 << 30},
		Snapshots:  &admin.SnapshotStatus{HeldBytes: 300 << 30},
		BackupJobs: []admin.BackupJob{},
		Nodes:      []admin.Node{{ID: "a", Address: "127.0.0.1:7401"}, {ID: "b", Address: "127.0.0.1:7402"}}}
	if c.change != nil {
		c.change(s)
	}
	return s, nil
}

// show opens the console on a phone. leave closes the page and its server.
func show(b chromium.Browser, role pki.Role, c http.Handler) (leave func()) {
	server := serveAs(role, c)
	b.Emulate(phone, "dark")
	b.Open(server.URL)
	b.Await("#nodes", "7402")
	return func() {
		b.Open("about:blank")
		server.Close()
	}
}

func showChanged(b chromium.Browser, change func(*admin.Status)) (leave func()) {
	return show(b, pki.RoleAdmin, console.New(b.T.Context(), "a", &twoBoxes{change: change}, new(console.Events)))
}

func checkText(b chromium.Browser, selector, want, unwanted string) {
	b.T.Helper()
	if text := b.Text(selector); !strings.Contains(text, want) || strings.Contains(text, unwanted) {
		b.T.Errorf("%s should have %q and not %q:\n%s", selector, want, unwanted, text)
	}
}

func checkCommands(b chromium.Browser, want ...string) {
	b.T.Helper()
	got := chromium.Evaluate[[]string](b, `[...document.querySelectorAll("#verdict .words code")].map((e) => e.innerText)`)
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		b.T.Errorf("the commands are %q, want %q", got, want)
	}
}

func testOneTotal(b chromium.Browser) {
	defer showChanged(b, nil)()
	checkText(b, ".space", "900 GiB of 960 GiB used", "896 GiB")
	checkText(b, ".space", "600 GiB files", "64 GiB")
	checkText(b, ".space", "300 GiB snapshots", "survives")
	checkText(b, "#jobs", "There is no backup job", "Unknown")
	checkText(b, "#quotas", "No directory has a quota", "Unknown")
	if !chromium.Evaluate[bool](b, `document.querySelector(".space .meter.high") !== null`) {
		b.T.Error("a nearly full bar has the usual colour")
	}
	b.Inspect("total-phone")
}

func testUnknownFigures(b chromium.Browser) {
	leave := showChanged(b, func(s *admin.Status) { s.Pool.Settling, s.Space = true, nil })
	checkText(b, ".space", "not known yet", "GiB")
	leave()
	defer showChanged(b, func(s *admin.Status) { *s = admin.Status{Verdict: admin.Down, Cause: "no leader", Nodes: s.Nodes} })()
	checkText(b, "#jobs", "Unknown", "backup job")
	checkText(b, "#quotas", "Unknown", "No directory")
	b.Inspect("unknown-phone")
}

func testAdvice(b chromium.Browser) {
	defer showChanged(b, func(s *admin.Status) {
		s.Warnings = []admin.Warning{
			{Cause: "dfs cannot tell", Next: "start node a (if it is lost, see dfs help recover)"},
			{Cause: "a link fails", Next: "upgrade dfs on b; run dfs join --replace there, or run: ip link set eth0 mtu 1400"},
			{Cause: "it is full", Next: `dfs snapshot rm -c a:1,b:1 'it'\''s; (old)' on; or wait`}}
	})()
	checkText(b, "#verdict", "dfs cannot tell", "Dfs")
	checkCommands(b, "dfs join", "dfs token create --role node", "dfs help recover", "dfs join --replace",
		"ip link set eth0 mtu 1400", `dfs snapshot rm -c a:1,b:1 'it'\''s; (old)' on`)
	b.Inspect("advice-phone")
}

// testSlowThenDeadNode first lets a survey wait, as it does for a stopped node.
func testSlowThenDeadNode(b chromium.Browser) {
	cluster := new(twoBoxes)
	c := console.New(b.T.Context(), "a", cluster, new(console.Events))
	var isDead atomic.Bool
	defer show(b, pki.RoleMonitor, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isDead.Load() {
			panic(http.ErrAbortHandler)
		}
		c.ServeHTTP(w, r)
	}))()
	cluster.hangs.Store(true)
	const height = "document.body.offsetHeight"
	before, start := chromium.Evaluate[int](b, height), time.Now()
	for range 2 { // the first poll begins the survey, and the second finds it under way
		shown := b.Text("#freshness")
		b.Until("the next poll", func() bool { return b.Text("#freshness") != shown })
	}
	const staleAfter = 15 * time.Second
	if after := chromium.Evaluate[int](b, height); after != before && time.Since(start) < staleAfter {
		b.T.Errorf("the page's height has changed from %d to %d", before, after)
	}
	isDead.Store(true)
	chromium.Evaluate[bool](b, `document.dispatchEvent(new Event("visibilitychange"))`) // polls at once
	b.Await("#verdict", "Node a does not reply")
	checkCommands(b, "dfs console -c 127.0.0.1:7402")
	b.Screenshot("dead-phone")
	b.Open("about:blank")
	b.Errors() // discards the failed polls
}
