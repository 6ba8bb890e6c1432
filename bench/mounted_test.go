package main

import (
	"errors"
	"testing"

	"dfs/cmd/dfs/cli/workload"
)

// unmountable is a system whose mount does not come back.
type unmountable struct{ localSystem }

var errNoMount = errors.New("no mount")

func (*unmountable) mount(int) (string, error) { return "", errNoMount }

func TestNoFigureComesFromBeneathALostMount(t *testing.T) {
	m := &mounted{system: &unmountable{}, dir: t.TempDir(), c: config{shrink: 100}}
	if err := m.remount(func() error { return nil }); !errors.Is(err, errNoMount) {
		t.Fatalf("remount returned %v", err)
	}
	var got error
	row := workload.Row{Name: "any", Run: func(*workload.Trial) (float64, error) { return 1, nil }}
	err := m.measure(t.Context(), workload.Group{row}, func(_ workload.Row, _ float64, _ costs, err error) { got = err })
	if err != nil || !errors.Is(got, errNoMount) {
		t.Errorf("measure returned %v and reported %v", err, got)
	}
}
