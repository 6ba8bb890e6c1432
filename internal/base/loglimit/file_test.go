package loglimit

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"

	"dfs/tests/support/expect"
)

// fullLog returns a log whose next line rotates it, and its text.
func fullLog(t *testing.T) (*File, string) {
	var text strings.Builder
	for n := 0; text.Len() < FileBytesMax; n++ {
		fmt.Fprintf(&text, "line %0999d\n", n)
	}
	to := expect.Value(os.OpenFile(t.TempDir()+"/log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600))
	t.Cleanup(func() { _ = to.Close() })
	expect.Value(to.WriteString(text.String()))
	return &File{To: to, Log: slog.New(slog.NewTextHandler(to, nil))}, text.String()
}

func TestFullLogMovesAside(t *testing.T) {
	f, old := fullLog(t)
	expect.WriteFile(t, f.To.Name()+".1", "older\n")
	expect.Value(io.WriteString(f, "new\n"))
	expect.Content(t, f.To.Name(), "new\n")
	expect.Content(t, f.To.Name()+".1", old)
}

func TestFailedCopyCostsOnlyTheOldestLines(t *testing.T) {
	f, old := fullLog(t)
	expect.NoError(t, os.MkdirAll(f.To.Name()+".1/in the way", 0o700))
	expect.Value(io.WriteString(f, "new\n"))
	kept, added, _ := strings.Cut(expect.ReadFile(t, f.To.Name()), "time=")
	if len(kept) < FileBytesMax*3/4 || len(kept+added) >= FileBytesMax {
		t.Fatalf("the log has kept %d of %d bytes", len(kept), len(old))
	}
	if !strings.HasSuffix(old, "\n"+kept) {
		t.Error("the log does not begin with its newest whole lines")
	}
	expect.Contains(t, added, fmt.Sprintf(`its oldest lines are dropped" bytes=%d`, len(old)-len(kept)))
	expect.Contains(t, added, "log.1: file exists\"\nnew\n")
}
