package disk

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/internal/base/hostfile/jsonfile"
	"dfs/tests/support/jsonfuzz"
)

func FuzzLabelAndScrub(f *testing.F) {
	path := f.TempDir()
	dir, err := OS{Fstab: os.DevNull}.Open(path)
	if err != nil {
		f.Fatal(err)
	}
	defer func() { _ = dir.Close() }()
	d := &Disk{dir: dir}
	jsonfuzz.Run(f, func(t *testing.T, document []byte) {
		const name = "fuzzed.json"
		if err := os.WriteFile(filepath.Join(path, name), document, 0o600); err != nil {
			t.Fatal(err)
		}
		for _, err := range []error{d.readJSON(name, labelMagic, &Label{}), d.readJSON(name, scrubMagic, &scrubFile{})} {
			if err != nil && !strings.Contains(err.Error(), name) {
				t.Errorf("the error does not name the file: %v", err)
			}
		}
	}, jsonfuzz.Sample(f, labelMagic, Label{ID: 7, Cluster: "c"}), jsonfuzz.Sample(f, scrubMagic, ScrubPosition{Next: 3}))
}

func FuzzSentinel(f *testing.F) {
	jsonfuzz.Run(f, func(t *testing.T, document []byte) {
		isIntact := jsonfile.Decode(document, labelMagic, sentinelVersion, new(any)) == nil
		if label := decodeSentinel(document); label.ID != 0 && !isIntact {
			t.Errorf("a damaged sentinel names disk %v", label.ID)
		}
	}, jsonfuzz.Sample(f, labelMagic, map[string]any{"data": "encrypted", "label": Label{ID: 7, Cluster: "c"}}))
}
