// Package chromium drives headless Chromium through chromedriver. DFS_CHROMIUM and DFS_CHROMEDRIVER name the two
// programs; without those variables, they must be on the PATH.
//
// A Session returns errors, for programs. A Browser wraps one for tests, and fails the test instead. If DFS_SCREENSHOTS
// names a directory, a Browser saves its pictures there.
package chromium

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"
)

const patience = time.Minute

// Object is a JSON object.
type Object = map[string]any

// Session is a browser with one window. It accepts every TLS certificate.
type Session struct {
	driver *exec.Cmd
	ended  chan struct{}
	url    string
}

// findProgram returns the program that an environment variable names, or else the first of names that is on the PATH.
func findProgram(variable string, names ...string) (string, error) {
	if chosen := os.Getenv(variable); chosen != "" {
		path, err := exec.LookPath(chosen)
		if err != nil {
			return "", fmt.Errorf("%s: %w", variable, err)
		}
		return path, nil
	}
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("none of %s is on the PATH. Install the packages chromium and chromium-driver (Debian), "+
		"or Google Chrome and a chromedriver of the same version, or set %s to the program's path",
		strings.Join(names, ", "), variable)
}

// Launch starts a browser that keeps its files in dir.
func Launch(dir string) (*Session, error) {
	binary, err := findProgram("DFS_CHROMIUM", "chromium", "chromium-browser", "google-chrome")
	if err != nil {
		return nil, err
	}
	s, err := startDriver(dir)
	if err != nil {
		return nil, err
	}
	flags := []string{"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--hide-scrollbars",
		"--user-data-dir=" + filepath.Join(dir, "profile")}
	if os.Geteuid() == 0 {
		flags = append(flags, "--no-sandbox")
	}
	var created struct{ SessionID string }
	err = s.Do("POST", "/session", Object{"capabilities": Object{"alwaysMatch": Object{
		"acceptInsecureCerts": true,
		"goog:chromeOptions":  Object{"binary": binary, "args": flags},
		"goog:loggingPrefs":   Object{"browser": "SEVERE"},
	}}}, &created)
	if err != nil {
		s.kill()
		return nil, err
	}
	s.url += "/session/" + created.SessionID
	return s, nil
}

func startDriver(dir string) (*Session, error) {
	binary, err := findProgram("DFS_CHROMEDRIVER", "chromedriver", "chromium.chromedriver")
	if err != nil {
		return nil, err
	}
	driver := exec.Command(binary, "--port=0")
	driver.Env = append(os.Environ(), "HOME="+dir, "XDG_CONFIG_HOME="+dir, "XDG_CACHE_HOME="+dir)
	driver.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	output, err := driver.StdoutPipe()
	if err != nil {
		return nil, err
	}
	s := &Session{driver: driver, ended: make(chan struct{})}
	started := make(chan error)
	go func() {
		defer close(s.ended)
		runtime.LockOSThread() // Pdeathsig comes when the thread that started the process ends
		defer runtime.UnlockOSThread()
		started <- driver.Start()
		_ = driver.Wait()
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	defer time.AfterFunc(patience, func() { _ = output.Close() }).Stop()
	var line string
	for lines := bufio.NewScanner(output); lines.Scan(); {
		line = lines.Text()
		if _, port, ok := strings.Cut(line, "started successfully on port "); ok {
			s.url = "http://127.0.0.1:" + strings.TrimSuffix(port, ".")
			go func() { _, _ = io.Copy(io.Discard, output) }()
			return s, nil
		}
	}
	s.kill()
	return nil, errors.New("chromedriver did not start: " + line)
}

// kill ends the driver, with whatever is left of the browser.
func (s *Session) kill() {
	_ = syscall.Kill(-s.driver.Process.Pid, syscall.SIGKILL)
	<-s.ended
}

// Close ends the browser.
func (s *Session) Close() error {
	defer s.kill()
	return s.Do("DELETE", "", nil, nil)
}

// Do sends one WebDriver command, and decodes its value into result unless that is nil.
func (s *Session) Do(method, path string, parameters Object, result any) error {
	var body bytes.Buffer
	if parameters != nil {
		if err := json.NewEncoder(&body).Encode(parameters); err != nil {
			return err
		}
	}
	request, err := http.NewRequest(method, s.url+path, &body)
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

// Open loads a page.
func (s *Session) Open(url string) error { return s.Do("POST", "/url", Object{"url": url}, nil) }

// Evaluate decodes the value of a JavaScript expression into result. It waits up to 30 s for a promise.
func (s *Session) Evaluate(expression string, result any) error {
	return s.Do("POST", "/execute/sync", Object{"script": "return " + expression, "args": []string{}}, result)
}

// DevTools sends a command of the Chrome DevTools Protocol.
func (s *Session) DevTools(command string, parameters Object) error {
	return s.Do("POST", "/goog/cdp/execute", Object{"cmd": command, "params": parameters}, nil)
}
