package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"dfs/internal/base/hostfile/durable"
)

// results is the JSON file of -json. A run replaces the figures that it measures and keeps the others.
type results struct {
	Machine string `json:"machine"`
	// RoundTripMillis is the measured round trip between the machines of the system dfs-0.5ms.
	RoundTripMillis float64     `json:"round_trip_ms,omitempty"`
	Rows            []rowResult `json:"rows"`

	run string // addTo labels the figures with it
}

// newResults returns the empty results of a run that begins now.
func newResults(machine string) *results {
	return &results{Machine: machine, run: time.Now().UTC().Format(time.RFC3339)}
}

// rowResult is one workload, measured on several systems.
type rowResult struct {
	Name          string            `json:"name"`
	Title         string            `json:"title"`
	Unit          string            `json:"unit"`
	LowerIsBetter bool              `json:"lower_is_better,omitempty"`
	Target        target            `json:"target"`
	Systems       map[string]figure `json:"systems"`
}

// target is what dfs should reach. With a baseline, Value is the least ratio of the speeds of dfs and that system.
// Without one, Value is the greatest figure, in the row's unit.
type target struct {
	Baseline string  `json:"baseline,omitempty"`
	Value    float64 `json:"value"`
}

// baselinePeers stands for the faster of MooseFS and GlusterFS.
const baselinePeers = "peers"

// system returns the system that is to reach the target.
func (t target) system() string {
	if t.Baseline == systemBeforePool || t.Baseline == baselinePeers {
		return systemPool
	}
	return systemDFS
}

// figure is the result of one row on one system. It has either rounds or an error.
type figure struct {
	Median float64   `json:"median,omitempty"`
	Rounds []float64 `json:"rounds,omitempty"`
	Error  string    `json:"error,omitempty"`
	Shrink int64     `json:"shrink,omitempty"`
	Run    string    `json:"run,omitempty"` // a label that the figures of one run share

	// The costs of the timed part of the last round.
	Seconds      float64            `json:"seconds,omitempty"`
	CPUSeconds   map[string]float64 `json:"cpu_seconds,omitempty"`
	Requests     map[string]int64   `json:"fuse_requests,omitempty"`
	PerOperation operationCost      `json:"per_operation,omitzero"`
}

// readResults returns empty results if the file does not exist.
func readResults(path string) (results, error) {
	var r results
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err != nil {
		return r, err
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&r); err != nil {
		return r, fmt.Errorf("%s holds no benchmark results: %w", path, err)
	}
	return r, nil
}

// addTo merges r into the file at path. The file is replaced in one step.
func (r results) addTo(path string) error {
	merged, err := readResults(path)
	if err != nil {
		return err
	}
	merged.Machine = r.Machine
	merged.RoundTripMillis = cmp.Or(r.RoundTripMillis, merged.RoundTripMillis)
	for _, row := range r.Rows {
		for name, f := range row.Systems {
			f.Run = r.run
			merged.set(row, name, f)
		}
	}
	data, err := json.MarshalIndent(merged, "", "  ")
	if err != nil {
		return err
	}
	return durable.Replace(path, append(data, '\n'), 0o644)
}

// set stores one figure, and the description of its row.
func (r *results) set(row rowResult, system string, f figure) {
	i := r.index(row.Name)
	if i < 0 {
		i, r.Rows = len(r.Rows), append(r.Rows, rowResult{})
	}
	row.Systems = map[string]figure{}
	maps.Copy(row.Systems, r.Rows[i].Systems)
	row.Systems[system] = f
	r.Rows[i] = row
}

func (r results) index(name string) int {
	return slices.IndexFunc(r.Rows, func(row rowResult) bool { return row.Name == name })
}

// figure returns the zero figure if the row has not been measured on the system.
func (r results) figure(row, system string) figure {
	if i := r.index(row); i >= 0 {
		return r.Rows[i].Systems[system]
	}
	return figure{}
}

// ratio returns the speed of a system divided by that of the baseline. Both must have been measured at the same size.
func (r rowResult) ratio(system, baseline string) (float64, bool) {
	if baseline == baselinePeers {
		moose, hasMoose := r.ratio(system, systemMooseFS)
		gluster, hasGluster := r.ratio(system, systemGlusterFS)
		return min(moose, gluster), hasMoose && hasGluster
	}
	ours, theirs := r.Systems[system], r.Systems[baseline]
	if ours.Median <= 0 || theirs.Median <= 0 || ours.Shrink != theirs.Shrink {
		return 0, false
	}
	if r.LowerIsBetter {
		return theirs.Median / ours.Median, true
	}
	return ours.Median / theirs.Median, true
}

// verdict returns "met" or "missed", or "" if a figure that the target needs is absent.
func (r rowResult) verdict(system string) string {
	f := r.Systems[system]
	known, met := len(f.Rounds) > 0, f.Median <= r.Target.Value
	if r.Target.Baseline != "" {
		var ratio float64
		ratio, known = r.ratio(system, r.Target.Baseline)
		met = ratio >= r.Target.Value
	}
	switch {
	case !known:
		return ""
	case met:
		return "met"
	}
	return "missed"
}
