package workload

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
)

var tiny = Sizes{LargeBytes: 2 << 20, Files: 120, Duration: time.Millisecond}

var must = expect.NoError

func expectEmpty(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left in %s: %v, %v", dir, left, err)
	}
}

// quick runs Quick and checks that each row in failures has an error with that text, and that the others have a value.
func quick(t *testing.T, dir string, sizes Sizes, failures func(row string) string) Report {
	t.Helper()
	report, err := Quick(t.Context(), dir, sizes, func(int, int, string) {})
	must(t, err)
	if len(report.Rows) != 19 {
		t.Errorf("%d rows, want 19", len(report.Rows))
	}
	for _, row := range report.Rows {
		want := failures(row.Name)
		if !strings.Contains(strings.ToLower(row.Error), want) || (want == "") != (row.Value > 0) {
			t.Errorf("%s: value %v, error %q; want error %q", row.Name, row.Value, row.Error, want)
		}
	}
	return report
}

func TestQuickMeasuresEveryRow(t *testing.T) {
	machine.Need(t, machine.Program("sqlite3"), machine.Program("git"))
	dir, repository := smalldisk.New(t, "64m"), t.TempDir()
	t.Setenv("GIT_DIR", repository)
	t.Setenv("GIT_INDEX_FILE", filepath.Join(repository, "index"))
	quick(t, dir, tiny, func(string) string { return "" })
	expectEmpty(t, dir)
	expectEmpty(t, repository)
}

func TestQuickGoesOnWhenSpaceRunsOut(t *testing.T) {
	machine.Need(t, machine.Program("sqlite3"), machine.Program("git"))
	dir := smalldisk.New(t, "256k")
	sizes := tiny
	sizes.Duration = time.Nanosecond
	quick(t, dir, sizes, func(row string) string {
		switch row {
		case "createsync": // a single file
			return ""
		case "write", "read", "randread", "randrw":
			return "not enough space for a file of 2 mib"
		case "sqlite":
			return "full"
		}
		return "no space left on device"
	})
	expectEmpty(t, dir)
}

func TestQuickOnReadOnlyMount(t *testing.T) {
	dir := smalldisk.New(t, "1m")
	must(t, unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	report := quick(t, dir, tiny, func(string) string { return "read-only file system" })
	if text := report.String(); strings.Count(text, "read-only") != 1 || report.Failed() != len(report.Rows) {
		t.Errorf("%d rows failed; want all, and the cause once:\n%s", report.Failed(), text)
	}
}

func TestQuickSkipsMissingPrograms(t *testing.T) {
	dir, bin := smalldisk.New(t, "64m"), t.TempDir()
	for _, program := range []string{"tar", "grep", "rm"} {
		path, err := exec.LookPath(program)
		must(t, err)
		must(t, os.Symlink(path, filepath.Join(bin, program)))
	}
	t.Setenv("PATH", bin)
	missing := map[string]string{"sqlite": "sqlite3 is not installed", "gitadd": "git is not installed", "gitstatus": "git is not installed"}
	if report := quick(t, dir, tiny, func(row string) string { return missing[row] }); report.Failed() != 0 {
		t.Errorf("skipped rows count as failed:\n%s", report)
	}
	expectEmpty(t, dir)
}

func TestQuickCleansUpAfterAnInterrupt(t *testing.T) {
	dir := smalldisk.New(t, "64m")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	report, err := Quick(ctx, dir, tiny, func(row, _ int, _ string) {
		if row == 2 {
			cancel()
		}
	})
	if err != nil || len(report.Rows) != 1 {
		t.Errorf("want only the first row; got %+v, %v", report.Rows, err)
	}
	expectEmpty(t, dir)
}

func TestRowsNoticeWrongData(t *testing.T) {
	zero := func(path string) error {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		return os.WriteFile(path, make([]byte, info.Size()), 0)
	}
	truncate := func(path string) error { return os.Truncate(path, 1) }
	tree, err := Pack(func(p *Packer) error {
		return errors.Join(p.AddFile("a/one", []byte(needle)), p.AddFile("a/two", nil))
	})
	must(t, err)
	defer func() { must(t, tree.Close()) }()
	rows := slices.Concat(Groups(func() (*Tree, error) { return tree, nil })...)
	named := func(name string) Row { return rows[slices.IndexFunc(rows, func(r Row) bool { return r.Name == name })] }
	for _, c := range []struct {
		row, file string
		damage    func(string) error
		want      string
	}{
		{"read", largeName, zero, "differs"},
		{"randread", largeName, zero, "differs"},
		{"readsmall", "small/d0001/f000119", zero, "differs"},
		{"readsmall", "small/d0001/f000119", truncate, "read 1 bytes"},
		{"stat", "small/d0001/f000119", truncate, "has 1 bytes"},
		{"list", "small/d0001/f000119", os.Remove, "lists 19 files"},
		{"grep", "src/a/one", zero, "matched 0 of 2"},
	} {
		site := Site{Dir: smalldisk.New(t, "8m"), Sizes: tiny, Cold: func(dir string) error { return c.damage(filepath.Join(dir, c.file)) }}
		row := named(c.row)
		var last error
		must(t, site.Run(t.Context(), Group{named(row.Needs), row}, func(_ Row, _ float64, err error) { last = err }))
		if last == nil || !strings.Contains(last.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", c.row, last, c.want)
		}
	}
}
