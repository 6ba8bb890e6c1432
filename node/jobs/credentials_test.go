package jobs

import (
	"os"
	"strings"
	"testing"

	"dfs/tests/support/golden"
	"dfs/tests/support/jsonfuzz"
)

func saved(t testing.TB) (*Runner, []byte) {
	r := New(Options{Dir: t.TempDir()})
	if err := r.saveCredentials("id", []byte(`{"secret_key":"example"}`)); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(r.Dir + "/id")
	if err != nil {
		t.Fatal(err)
	}
	return r, b
}

func TestGoldenCredentials(t *testing.T) {
	_, b := saved(t)
	golden.Check(t, "credentials-v1.hex", b)
}

func FuzzCredentials(f *testing.F) {
	r, b := saved(f)
	f.Add(b[:len(b)-4])
	jsonfuzz.Run(f, func(t *testing.T, b []byte) {
		if err := os.WriteFile(r.Dir+"/id", b, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := r.loadCredentials("id"); err != nil && !strings.Contains(err.Error(), "dfs backup job add") {
			t.Errorf("no advice in: %v", err)
		}
	}, b)
}
