package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func measured(value float64) figure {
	return figure{Median: value, Rounds: []float64{value}, Shrink: 1}
}

func TestRunsAddToOneFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "results.json")
	for _, run := range []struct {
		row, system string
		value       float64
	}{{"read", "dfs", 1}, {"read", "L", 2}, {"stat", "dfs", 3}, {"read", "dfs", 4}} {
		var r results
		r.set(rowResult{Name: run.row}, run.system, measured(run.value))
		if err := r.addTo(path); err != nil {
			t.Fatal(err)
		}
	}
	r, err := readResults(path)
	got := []float64{r.figure("read", "dfs").Median, r.figure("read", "L").Median, r.figure("stat", "dfs").Median}
	if err != nil || !slices.Equal(got, []float64{4, 2, 3}) {
		t.Errorf("figures %v, %v", got, err)
	}
}

func TestAForeignFileIsNotOverwritten(t *testing.T) {
	const text = `{"name": "something else"}`
	path := filepath.Join(t.TempDir(), "package.json")
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	addErr := results{}.addTo(path)
	if got, err := os.ReadFile(path); addErr == nil || err != nil || string(got) != text {
		t.Errorf("addTo returned %v; the file holds %q, %v", addErr, got, err)
	}
}

func TestVerdict(t *testing.T) {
	shrunken := figure{Median: 1, Rounds: []float64{1}, Shrink: 4}
	for _, c := range []struct {
		lower    bool
		target   target
		dfs, ref figure
		want     string
	}{
		{false, target{"L", 1.5}, measured(3), measured(2), "met"},
		{false, target{"L", 1.5}, measured(2), measured(2), "missed"},
		{true, target{"L", 1.5}, measured(2), measured(3), "met"},
		{true, target{"L", 1.5}, measured(3), measured(2), "missed"},
		{true, target{Value: 10}, measured(10), figure{}, "met"},
		{true, target{Value: 10}, measured(11), figure{}, "missed"},
		{true, target{Value: 10}, figure{Error: "full"}, figure{}, ""},
		{false, target{"L", 1}, measured(3), figure{}, ""},
		{false, target{"L", 1}, measured(3), shrunken, ""},
	} {
		row := rowResult{LowerIsBetter: c.lower, Target: c.target, Systems: map[string]figure{"dfs": c.dfs, "L": c.ref}}
		if got := row.verdict("dfs"); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestEveryRowCanBeSelected(t *testing.T) {
	all, err := selection("")
	if err != nil {
		t.Fatal(err)
	}
	rows := 0
	for _, row := range slices.Concat((&mounted{c: config{shrink: 1}}).groups()...) {
		if all[row.Name] != (row.Title != "") {
			t.Errorf("%s: selected by default is %v", row.Name, all[row.Name])
		}
		if all[row.Name] {
			rows++
		}
	}
	if rows != len(rowSpecs) {
		t.Errorf("%d rows, but %d targets", rows, len(rowSpecs))
	}
	if old, err := selection("untar,bulk,sync"); err != nil || len(old) != 3 || !old["unpack"] || !old["write"] || !old["sync"] {
		t.Errorf("the earlier names select %v, %v", old, err)
	}
	if _, err := selection("raed"); err == nil {
		t.Error("a misspelt name is accepted")
	}
}
