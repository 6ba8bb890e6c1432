package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

type errorRecorder struct {
	testing.TB
	errors string
}

func (r *errorRecorder) Errorf(format string, args ...any) { r.errors += fmt.Sprintf(format, args...) }

func TestACrashInALogFailsTheTest(t *testing.T) {
	for log, want := range map[string]string{
		"INFO started\nINFO no panic: all is well\n":          "",
		"SIGQUIT: quit\ngoroutine 1\n":                        "",
		"INFO started\npanic: nil map\nINFO started again\n":  "panic: nil map",
		"INFO started\nfatal error: concurrent map writes\n":  "concurrent map writes",
		"==================\nWARNING: DATA RACE\nWrite at 0x": "DATA RACE",
	} {
		recorder := &errorRecorder{TB: t}
		c := &Cluster{Dir: t.TempDir(), t: recorder}
		if err := os.WriteFile(filepath.Join(c.Dir, "node-a.log"), []byte(log), 0o644); err != nil {
			t.Fatal(err)
		}
		c.reportCrashes()
		if (recorder.errors == "") != (want == "") || !strings.Contains(recorder.errors, want) {
			t.Errorf("the log %q gives the errors %q, want %q", log, recorder.errors, want)
		}
	}
}
