package console

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/tests/harness"
)

const patience = time.Minute

type object = map[string]any

// browser is a WebDriver session.
type browser struct {
	t   *testing.T
	url string
}

func startBrowser(t *testing.T) browser {
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatalf("%v; scripts/setup.sh test installs it", err)
	}
	addr, dir := harness.FreeAddress(t), t.TempDir()
	_, port, _ := net.SplitHostPort(addr)
	driver := exec.Command("chromedriver", "--port="+port)
	driver.Env = append(os.Environ(), "HOME="+dir, "XDG_CONFIG_HOME="+dir, "XDG_CACHE_HOME="+dir)
	driver.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := driver.Start(); err != nil {
		t.Fatalf("%v; scripts/setup.sh test installs it", err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-driver.Process.Pid, syscall.SIGKILL) // with whatever is left of the browser
		_ = driver.Wait()
	})
	b := browser{t: t, url: "http://" + addr}
	harness.Eventually(t, patience, "chromedriver", func() bool { return b.try("GET", "/status", nil, nil) == nil })
	flags := []string{"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--hide-scrollbars",
		"--user-data-dir=" + filepath.Join(dir, "profile")}
	if os.Geteuid() == 0 {
		flags = append(flags, "--no-sandbox")
	}
	var session struct{ SessionID string }
	b.post("/session", object{"capabilities": object{"alwaysMatch": object{
		"goog:chromeOptions": object{"binary": chromium, "args": flags},
		"goog:loggingPrefs":  object{"browser": "SEVERE"},
	}}}, &session)
	b.url += "/session/" + session.SessionID
	t.Cleanup(func() {
		if err := b.try("DELETE", "", nil, nil); err != nil {
			t.Error(err)
		}
	})
	return b
}

// try sends one command, and decodes its value into result unless that is nil.
func (b browser) try(method, path string, parameters object, result any) error {
	var body bytes.Buffer
	if parameters != nil {
		if err := json.NewEncoder(&body).Encode(parameters); err != nil {
			return err
		}
	}
	request, err := http.NewRequest(method, b.url+path, &body)
	if err != nil {
		return err
	}
	reply, err := (&http.Client{Timeout: patience}).Do(request)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(reply.Body)
		return fmt.Errorf("%s %s: %s", method, path, text)
	}
	return json.NewDecoder(reply.Body).Decode(&struct{ Value any }{result})
}

func (b browser) post(path string, parameters object, result any) {
	b.t.Helper()
	if err := b.try("POST", path, parameters, result); err != nil {
		b.t.Fatal(err)
	}
}

func (b browser) open(url string) { b.post("/url", object{"url": url}, nil) }

func evaluate[T any](b browser, expression string) (result T) {
	b.t.Helper()
	b.post("/execute/sync", object{"script": "return " + expression, "args": []string{}}, &result)
	return result
}

// emulate sets the window's width and the colour scheme, light or dark.
func (b browser) emulate(width int, scheme string) {
	b.resize(width, 700)
	b.post("/goog/cdp/execute", object{"cmd": "Emulation.setEmulatedMedia",
		"params": object{"features": []object{{"name": "prefers-color-scheme", "value": scheme}}}}, nil)
}

func (b browser) resize(width, height int) {
	b.post("/goog/cdp/execute", object{"cmd": "Emulation.setDeviceMetricsOverride",
		"params": object{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false}}, nil)
}

func (b browser) text(selector string) string {
	b.t.Helper()
	return evaluate[string](b, fmt.Sprintf("document.querySelector(%q)?.innerText ?? ''", selector))
}

// click does nothing if no element matches selector.
func (b browser) click(selector string) {
	b.t.Helper()
	evaluate[bool](b, fmt.Sprintf("document.querySelector(%q)?.click() ?? true", selector))
}

// await waits until the first element that matches selector shows all of the texts.
func (b browser) await(selector string, texts ...string) {
	b.t.Helper()
	deadline := time.Now().Add(patience)
	for _, want := range texts {
		for !strings.Contains(b.text(selector), want) {
			if time.Now().After(deadline) {
				b.t.Fatalf("%s does not show %q; the page:\n%s\nerrors: %v", selector, want, b.text("body"), b.errors())
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// errors returns the exceptions, policy violations and failed requests since the last call.
func (b browser) errors() (entries []struct{ Message string }) {
	b.post("/se/log", object{"type": "browser"}, &entries)
	return entries
}

// inspect checks that the page fits the window's width, cuts off no text and has raised no error, and saves a picture.
func (b browser) inspect(name string) {
	b.t.Helper()
	if excess := evaluate[int](b, "document.documentElement.scrollWidth - innerWidth"); excess > 0 {
		b.t.Errorf("%s: the page is %d pixels wider than the window", name, excess)
	}
	const clipped = `[...document.querySelectorAll("main *")].filter((e) => getComputedStyle(e).overflow !== "visible" &&
		e.innerText && (e.scrollHeight > e.clientHeight || e.scrollWidth > e.clientWidth)).map((e) => e.innerText)`
	if texts := evaluate[[]string](b, clipped); len(texts) > 0 {
		b.t.Errorf("%s: the page cuts off %q", name, texts)
	}
	if entries := b.errors(); len(entries) > 0 {
		b.t.Errorf("%s: the browser reports %v", name, entries)
	}
	b.screenshot(name)
}

func (b browser) screenshot(name string) {
	dir := os.Getenv("DFS_SCREENSHOTS")
	if dir == "" {
		return
	}
	b.resize(evaluate[int](b, "innerWidth"), evaluate[int](b, "document.body.offsetHeight"))
	var png []byte
	if err := b.try("GET", "/screenshot", nil, &png); err != nil {
		b.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, name+".png"), png, 0o644); err != nil {
		b.t.Fatal(err)
	}
}
