package console

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/admin"
	"dfs/admin/protection"
	"dfs/internal/auth/pki"
	"dfs/internal/vocab/lockstate"
	"dfs/node/observe/console"
	"dfs/node/observe/web"
	"dfs/tests/harness"
	"dfs/tests/support/chromium"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

func TestMain(m *testing.M) { harness.MainInOwnNetwork(m) }

const (
	markup         = `<img src=x onerror=alert(1)><b id=injected>`
	desktop, phone = 1200, 360
)

func TestInBrowser(t *testing.T) {
	tier.Long(t)
	b := chromium.Start(t)
	t.Run("dev cluster", func(t *testing.T) { testDevCluster(b.For(t)) })
	t.Run("pool", func(t *testing.T) { testPool(b.For(t)) })
	t.Run("locked cluster", func(t *testing.T) { testLockedCluster(b.For(t)) })
	t.Run("absent mounts", func(t *testing.T) { testAbsentMounts(b.For(t)) })
	t.Run("one total", func(t *testing.T) { testOneTotal(b.For(t)) })
	t.Run("unknown figures", func(t *testing.T) { testUnknownFigures(b.For(t)) })
	t.Run("advice", func(t *testing.T) { testAdvice(b.For(t)) })
	t.Run("slow, then dead node", func(t *testing.T) { testSlowThenDeadNode(b.For(t)) })
	t.Run("hostile text", func(t *testing.T) { testHostileText(b.For(t)) })
}

func dfs(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(harness.Binary(t), args...).CombinedOutput()
	if err != nil {
		t.Fatalf("dfs %v: %v\n%s", args, err, out)
	}
	return string(out)
}

// startDev returns the console's address as dfs dev prints it, a node's address, and a function that kills a node.
func startDev(t *testing.T, data, dir string) (url, cluster string, kill func(node int)) {
	t.Cleanup(func() { dfs(t, "dev", "stop", "--data", data) })
	banner := dfs(t, "dev", "--background", "--data", data, dir)
	printed := regexp.MustCompile(`(?m)^  console  (http://127\.0\.0\.1:\d+/)$`).FindStringSubmatch(banner)
	if printed == nil {
		t.Fatalf("dfs dev prints no console:\n%s", banner)
	}
	var state struct {
		MountPID int `json:"mount_pid"`
		Nodes    []struct {
			PID     int
			Address string
		}
	}
	content, err := os.ReadFile(filepath.Join(data, "dev.json"))
	expect.NoError(t, errors.Join(err, json.Unmarshal(content, &state)))
	t.Cleanup(func() { _ = syscall.Kill(state.MountPID, syscall.SIGKILL) }) // without nodes, its clean end is slow
	return printed[1], state.Nodes[0].Address, func(node int) {
		expect.NoError(t, syscall.Kill(state.Nodes[node].PID, syscall.SIGKILL))
	}
}

// testDevCluster loads the page once, and watches it follow the cluster from healthy to gone.
func testDevCluster(b chromium.Browser) {
	t, base := b.T, b.T.TempDir()
	data := filepath.Join(base, "data")
	mount := filepath.Join(base, markup)
	url, cluster, kill := startDev(t, data, mount)
	checkConsoleCommand(b, cluster, mount)
	b.Emulate(desktop, "light")
	b.Open(url)
	b.Await("#verdict", "Healthy", "ll 3 nodes are up")
	b.Await("#protection", "3 nodes have a copy", "dfs snapshot schedule", "Nobody is told", "Last full scrub", "Last fsck")
	b.Await("#nodes", "leader", "follower", "Disk free")
	b.Await("#sessions", markup, "active")
	b.Await("#locks", "Nobody waits")
	b.Click("#events button")
	b.Await("#events", "node is up")
	if text := b.Text("body"); strings.Contains(text, data) {
		t.Errorf("a monitor sees the data directory:\n%s", text)
	}
	b.Inspect("healthy")
	b.CheckDarkScheme(desktop)

	kill(0)
	b.Await("#verdict", "Degraded", "Node a does not answer", "Next: start node a", "(if it is lost, see dfs help recover)")
	b.Await("#nodes li", "silent", "unknown")
	b.Await("#events", "node a is silent")
	b.Inspect("degraded-dark")
	b.Emulate(phone, "light")
	b.Inspect("degraded-phone")

	b.Emulate(desktop, "light")
	kill(1)
	b.Await("#verdict", "Down", "1 of 3 nodes answer")
	b.Await("#sessions", "As of", markup)
	b.Await("#jobs", "Unknown")
	b.Inspect("down")

	kill(2)
	b.Await("#verdict", "Unknown", "does not reply", "stale", "dfs console -c 127.0.0.1:")
	b.Await("#freshness", "Stale since")
	b.Screenshot("stale")
	b.Open("about:blank")
	b.Errors() // discards the failed polls
}

// hostile is a cluster in which every text is markup, is too long for a line, and tries to reverse what follows.
type hostile struct{}

func nasty(what string) string { return what + markup + "\u202e" + strings.Repeat("W", 60) }

func (hostile) client(id uint64, state lockstate.State) lockstate.Client {
	return lockstate.Client{ID: id, Name: nasty("name"), State: state, LeaseLeft: 7 * time.Second}
}

func (hostile) Status(context.Context) (*admin.Status, error) {
	return &admin.Status{Verdict: admin.Degraded, Cause: nasty("cause"), Next: nasty("next"),
		Warnings:   []admin.Warning{{Cause: nasty("warning"), Next: nasty("remedy")}},
		Protection: []protection.Line{{Title: "fire or theft", State: protection.No, Fact: nasty("job"), Command: nasty("dfs")}},
		Quotas: []admin.Quota{{Path: "/photos", UsedBytes: 3 << 30, LimitBytes: 4 << 30, UsedFiles: 1200},
			{Path: nasty("/quota"), UsedFiles: 3, LimitFiles: 10, Counting: true}},
		Nodes: []admin.Node{{ID: nasty("node"), Address: nasty("address"), State: admin.StateSilent, Error: nasty("error")}}}, nil
}

func (h hostile) Sessions(context.Context) (list []admin.Session, _ error) {
	for id := range uint64(1000) {
		list = append(list, admin.Session{Client: h.client(id, lockstate.Active), Host: nasty("host"), MountPoint: nasty("/mnt/")})
	}
	list[999].State = lockstate.Disconnected
	return list, nil
}

func (hostile) ThinClients(context.Context) []admin.ThinClient { return nil }

func (h hostile) Locks(context.Context, bool) (*admin.Locks, error) {
	return &admin.Locks{
		Contended: []admin.ContendedFile{{Inode: 8, Path: nasty("/contended"), Revokes: 90}},
		Locks: []admin.Lock{{Inode: 7, Path: nasty("/locked"), HolderCount: 1, WaiterCount: 3,
			Holders: []admin.LockParty{{Client: h.client(999, lockstate.Disconnected)}},
			Waiters: []admin.LockParty{{Client: h.client(1, lockstate.Active), Waiting: 4 * time.Second}}}},
	}, nil
}

func (hostile) Snapshots(context.Context) ([]admin.Snapshot, error) {
	return []admin.Snapshot{{Name: nasty("snapshot"), Time: time.Now(), UsedBytes: 5 << 30}}, nil
}

// serveAs serves a console to a user with this role.
func serveAs(role pki.Role, c http.Handler) *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.ServeHTTP(w, r.WithContext(web.WithRole(r.Context(), role)))
	}))
}

// testHostileText views the page as an admin, and below a prefix as dfs console serves it.
func testHostileText(b chromium.Browser) {
	var events console.Events
	events.Tee(slog.New(slog.DiscardHandler)).Error(nasty("message"), "file", nasty("/file"))
	c := console.New(b.T.Context(), nasty("self"), hostile{}, &events)
	c.ShowFolders(b.T.Context(), func(context.Context) ([]console.Folder, error) {
		return []console.Folder{{Path: "/photos", Bytes: 7 << 30, HeldBytes: 2 << 30}, {Path: nasty("/folder")}}, nil
	})
	server := serveAs(pki.RoleAdmin, http.StripPrefix("/prefix", c))
	defer server.Close()
	b.Emulate(desktop, "light")
	b.Open(server.URL + "/prefix/")
	const shown = markup + `\u202e`
	b.Await("#verdict", "Cause"+shown, "next"+shown, "Warning"+shown, "remedy"+shown)
	b.Await("#protection", "Job"+shown, "dfs"+shown)
	b.Await("#nodes", "node"+shown, "address"+shown, "error"+shown)
	b.Await("#sessions", "/mnt/"+shown, "host"+shown, "1,000 sessions")
	b.Await("#sessions tbody tr", "disconnected")
	b.Await("#locks", "/locked"+shown, "/contended"+shown, "session 999", "disconnected", "4 s", "and 2 more")
	b.Await("#snapshots", "snapshot"+shown, "5 GiB")
	b.Await("#quotas", "/quota"+shown, "3 GiB of 4 GiB", "3 of 10 files", "counting")
	b.Await("#folders", "/folder"+shown, "7 GiB", "2 GiB")
	b.Await("#events", "message"+shown, "/file"+shown)
	if chromium.Evaluate[bool](b, `document.querySelector("#injected, main img") !== null`) {
		b.T.Error("a name has become an element")
	}
	b.Inspect("hostile")
	b.Emulate(phone, "dark")
	b.Inspect("hostile-phone")
	b.Click("#sessions button")
	if rows := chromium.Evaluate[int](b, `document.querySelectorAll("#sessions tbody tr").length`); rows != 200 {
		b.T.Errorf("the unfolded list has %d sessions", rows)
	}
	checkChart(b)
}

// checkChart draws an hour of rising throughput with one figure missing.
func checkChart(b chromium.Browser) {
	got := chromium.Evaluate[string](b, `import("./charts.js").then(({ drawCharts }) => {
		const hour = Array.from({ length: 360 }, (_, i) => ({ time: i * 1e4, written: i === 100 ? undefined : i * 1024 }));
		const [chart] = drawCharts(hour);
		return chart.querySelector("svg").ariaLabel + "; lines: " + chart.querySelectorAll(".line").length;
	})`)
	if want := "Throughput in the last 60 minutes: peak 359 KiB/s; lines: 2"; got != want {
		b.T.Errorf("the chart is %q, want %q", got, want)
	}
}
