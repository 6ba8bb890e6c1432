package watch

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/adler32"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// syncthingConfig has no periodic scan, no peer, and nothing that reaches beyond loopback.
const syncthingConfig = `<configuration version="36">
  <folder id="home" path="%s" type="sendonly" rescanIntervalS="0" fsWatcherEnabled="true" fsWatcherDelayS="1"/>
  <gui enabled="true" tls="false"><address>%s</address><apikey>%s</apikey></gui>
  <options>
    <listenAddress>tcp://%s</listenAddress>
    <globalAnnounceEnabled>false</globalAnnounceEnabled>
    <localAnnounceEnabled>false</localAnnounceEnabled>
    <relaysEnabled>false</relaysEnabled>
    <natEnabled>false</natEnabled>
    <stunKeepaliveStartS>0</stunKeepaliveStartS>
    <urAccepted>-1</urAccepted>
    <crashReportingEnabled>false</crashReportingEnabled>
    <autoUpgradeIntervalH>0</autoUpgradeIntervalH>
    <startBrowser>false</startBrowser>
    <setLowPriority>false</setLowPriority>
  </options>
</configuration>`

// syncthingBlockBytes is the size of the blocks that Syncthing hashes, in files below 250 MiB.
const syncthingBlockBytes = 128 << 10

// syncthing is a process of Syncthing with one folder.
type syncthing struct {
	address, key, log string
	lastEvent         int
}

// startSyncthing returns after the scan at the start. From then on, only inotify makes Syncthing look at dir.
func startSyncthing(t *testing.T, dir string) *syncthing {
	t.Helper()
	s := &syncthing{address: harness.FreeAddress(t), key: rand.Text()}
	home := t.TempDir()
	config := fmt.Appendf(nil, syncthingConfig, dir, s.address, s.key, harness.FreeAddress(t))
	must(t, os.WriteFile(filepath.Join(home, "config.xml"), config, 0o600))
	// An unfinished upload raises no event, but Syncthing finds it when it scans the new directory for such uploads.
	must(t, os.WriteFile(filepath.Join(dir, ".stignore"), []byte(".dfs-uploads-*\n"), 0o644))
	must(t, os.Mkdir(filepath.Join(dir, "scanned"), 0o755))
	s.log = filepath.Join(home, "log")
	// Without STMONITORED it forks a child, which would outlive a killed test.
	p := harness.StartProcess(t, s.log, "env", "STMONITORED=yes", "STHASHING=standard", "STTRACE=db", "HOME="+home,
		"syncthing", "serve", "--home", home, "--no-browser", "--no-restart", "--no-upgrade")
	t.Cleanup(func() {
		p.Kill()
		if tier.Unsuccessful(t) {
			t.Logf("the log of Syncthing ends with:\n%s", harness.Tail(s.log, 10))
		}
	})
	harness.Eventually(t, patience, "Syncthing's start", func() bool { return s.get("system/ping", new(any)) == nil })
	s.filesUntil(t, "scanned")
	harness.Eventually(t, patience, "Syncthing's watch", func() bool {
		descriptors, err := filepath.Glob(fmt.Sprintf("/proc/%d/fdinfo/*", p.PID()))
		must(t, err)
		return slices.ContainsFunc(descriptors, func(d string) bool { return strings.HasPrefix(harness.Tail(d, 1), "inotify") })
	})
	return s
}

func (s *syncthing) get(target string, result any) error {
	r, err := http.NewRequest(http.MethodGet, "http://"+s.address+"/rest/"+target, nil)
	if err != nil {
		return err
	}
	r.Header.Set("X-API-Key", s.key)
	reply, err := (&http.Client{Timeout: patience}).Do(r)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode == http.StatusNotFound { // the index lacks the file so far
		return nil
	}
	return json.NewDecoder(reply.Body).Decode(result)
}

// filesUntil waits until Syncthing has indexed a change of last. It returns the path of each change to a regular file
// since the previous call.
func (s *syncthing) filesUntil(t *testing.T, last string) (files []string) {
	t.Helper()
	harness.Eventually(t, patience, "Syncthing to notice "+last, func() (isSeen bool) {
		var events []struct {
			ID   int
			Data struct{ Path, Type string }
		}
		must(t, s.get(fmt.Sprint("events/disk?timeout=1&since=", s.lastEvent), &events))
		for _, e := range events {
			s.lastEvent = e.ID
			isSeen = isSeen || e.Data.Path == last
			if e.Data.Type == "file" {
				files = append(files, e.Data.Path)
			}
		}
		return isSeen
	})
	return files
}

// hasIndexed reports whether Syncthing has the size and the hash of content for a file.
func (s *syncthing) hasIndexed(t *testing.T, name string, content []byte) bool {
	t.Helper()
	var file struct {
		Local struct {
			Size       int
			BlocksHash []byte
		}
	}
	must(t, s.get("db/file?folder=home&file="+name, &file))
	hashes := sha256.New()
	for block := range slices.Chunk(content, syncthingBlockBytes) {
		sum := sha256.Sum256(block)
		hashes.Write(binary.BigEndian.AppendUint32(sum[:], adler32.Checksum(block))) // as Syncthing 1 does
	}
	want := hashes.Sum(nil)
	trace, err := os.ReadFile(s.log) // version 1.19 shows the hash only in the trace of its database
	must(t, err)
	hasHash := bytes.Equal(file.Local.BlocksHash, want) || bytes.Contains(trace, fmt.Appendf(nil, "BlocksHash:%x", want))
	return file.Local.Size == len(content) && hasHash
}
