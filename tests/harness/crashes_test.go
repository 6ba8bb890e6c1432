package harness

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"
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
		recorder := &errorRecorder{}
		t.Run("", func(t *testing.T) {
			recorder.TB = t
			StartProcess(recorder, filepath.Join(t.TempDir(), "log"), "printf", "%s", log).Wait(time.Minute)
		})
		if (recorder.errors == "") != (want == "") || !strings.Contains(recorder.errors, want) {
			t.Errorf("the log %q gives the errors %q, want %q", log, recorder.errors, want)
		}
	}
}
