package fileserver

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/tests/support/golden"
)

var goldenSession = blockstore.Session{Writer: 7, Token: [16]byte{0: 1, 15: 0xff}}

const goldenCluster = "00112233445566778899aabbccddeeff"

func goldenSessionFile(t testing.TB) string {
	t.Helper()
	b, err := encodeSession(recordOf(goldenCluster, "", goldenSession))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// firstSessionFile is what the first version wrote.
const firstSessionFile = `{"magic":"dfs-session","version":1,"cluster":"` + goldenCluster + `","writer":7,"token":"010000000000000000000000000000ff"}`

// TestSessionFileRead: files of this version and of the first are read, everything else is refused by name.
func TestSessionFileRead(t *testing.T) {
	now := goldenSessionFile(t)
	golden.Check(t, "session-json-v2.hex", []byte(now))
	golden.Check(t, "session-json-v1.hex", []byte(firstSessionFile))
	for _, b := range []string{now, firstSessionFile} {
		if r, s, err := decodeSession([]byte(b)); err != nil || r.Cluster != goldenCluster || s != goldenSession {
			t.Errorf("%s: %+v, %+v, %v", b, r, s, err)
		}
	}
	for b, kind := range map[string]errors.Kind{
		strings.Replace(now, `"version": 2`, `"version": 99`, 1):     errors.KindTooNew,
		strings.Replace(now, "dfs-session", "dfs-other", 1):          errors.KindForeign,
		strings.Replace(now, `"writer": 7`, `"writer": 8`, 1):        errors.KindCorrupt,
		strings.Replace(firstSessionFile, `"token":"01`, `"x":"`, 1): errors.KindCorrupt,
		now[:50]: errors.KindCorrupt,
	} {
		if _, _, err := decodeSession([]byte(b)); !errors.Is(err, kind) {
			t.Errorf("%s: %v, want %v", b, err, kind)
		}
	}
}

// TestSessionFileNotOurs: a file of a newer dfs, or of something else, is told by name and not written to.
func TestSessionFileNotOurs(t *testing.T) {
	for _, content := range []string{
		strings.Replace(goldenSessionFile(t), `"version": 2`, `"version": 99`, 1),
		strings.Replace(goldenSessionFile(t), "dfs-session", "dfs-other", 1),
	} {
		path := filepath.Join(t.TempDir(), "session.json")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := takeSessionFile(context.Background(), path, nil, slog.New(slog.DiscardHandler))
		if s != nil || err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("the file was taken, or the error does not name it: %v", err)
		}
		if b, err := os.ReadFile(path); err != nil || string(b) != content {
			t.Errorf("the file holds %q, %v now", b, err)
		}
	}
}

// TestSessionFileOfAnotherBoot: the session of a file that came with a copy of another machine's disk is not ended: its mount may live.
func TestSessionFileOfAnotherBoot(t *testing.T) {
	b, err := encodeSession(recordOf(goldenCluster, "of another machine", goldenSession))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "session.json")
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := takeSessionFile(t.Context(), path, nil, slog.New(slog.DiscardHandler)) // without a cluster, which would be asked to end it
	if err != nil {
		t.Fatal(err)
	}
	defer s.close(false)
	if err := s.write(goldenCluster, goldenSession); err != nil {
		t.Fatal(err)
	}
	b, err = os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if r, _, err := decodeSession(b); err != nil || r.Boot != bootID() || r.Boot == "" {
		t.Errorf("the file names the boot %q, %v", r.Boot, err)
	}
}

// TestConnectionReused: a dead mount's connection does not linger when a later mount has its number.
func TestConnectionReused(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, connection int, at time.Time) *sessionFile {
		path := filepath.Join(dir, name)
		s, err := openSessionFile(path, slog.New(slog.DiscardHandler))
		if err == nil {
			err = s.write(goldenCluster, goldenSession)
		}
		if err == nil {
			err = s.cachedBy(connection)
		}
		if err == nil {
			err = os.Chtimes(path, at, at)
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.close(false) })
		return s
	}
	now := time.Now()
	dead := write("a.json", 50, now)
	write("earlier.json", 50, now.Add(-time.Second))
	write("other.json", 51, now.Add(time.Second))
	if dead.reused(dead.now) {
		t.Error("no later mount has the number")
	}
	write("later.json", 50, now.Add(time.Second))
	if !dead.reused(dead.now) {
		t.Error("a later mount has the number")
	}
}

func FuzzDecodeSession(f *testing.F) {
	f.Add([]byte(goldenSessionFile(f)))
	f.Add([]byte(firstSessionFile))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _, _ = decodeSession(b)
	})
}
