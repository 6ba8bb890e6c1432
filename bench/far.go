package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"dfs/bench/lab"
	"dfs/internal/base/hostfile/durable"
	"dfs/tests/harness"
	"dfs/tests/support/hop"
)

const (
	farLinkBits = 200_000_000
	// farRoundsTime is the time after which a row begins no further round.
	farRoundsTime = 3 * time.Second
)

// farConfig holds the flags of the set far.
type farConfig struct {
	systems    []string
	roundTrips []time.Duration // ascending
	mountFlags string
	page       string
	isThorough bool // the systems were named, so the peers skip no row and no round
}

func (f *farConfig) declareFlags() {
	f.systems = []string{systemDFS, systemMooseFS, systemSSHFS}
	f.roundTrips = []time.Duration{5 * time.Millisecond, judgedRoundTrip}
	flag.Func("far-systems", "the `systems` of the set far: dfs, before, moosefs, sshfs (default dfs,moosefs,sshfs)",
		f.setSystems)
	flag.Func("far-rtt", "the round-trip `times` of the set far, from 1ms to 1s (default 5ms,20ms)", f.setRoundTrips)
	flag.StringVar(&f.mountFlags, "far-mount", "", "further flags of dfs mount in the set far, joined by spaces")
	flag.StringVar(&f.page, "far-page", "", "replace the table of the set far in this Markdown page with this run's rows")
}

func (f *farConfig) setSystems(list string) error {
	f.isThorough = true
	f.systems = strings.Split(list, ",")
	for _, name := range f.systems {
		if farSoftware[name] == nil {
			return fmt.Errorf("%q: %w", name, errNoSuchSystem)
		}
	}
	return nil
}

func (f *farConfig) setRoundTrips(list string) error {
	var times []time.Duration
	for word := range strings.SplitSeq(list, ",") {
		roundTrip, err := time.ParseDuration(word)
		if err != nil || roundTrip < time.Millisecond || roundTrip > time.Second {
			return fmt.Errorf("%q is not a time from 1ms to 1s", word)
		}
		times = append(times, roundTrip)
	}
	slices.Sort(times)
	f.roundTrips = slices.Compact(times)
	return nil
}

var farSoftware = map[string]software{
	systemDFS:     siteDFS{pool: true, parity: 1},
	systemBefore:  siteDFS{pool: true, parity: 1},
	systemMooseFS: siteMooseFS{},
	systemSSHFS:   siteSSHFS{},
}

func isFarPeer(system string) bool { return system == systemMooseFS || system == systemSSHFS }

// farRounds returns the most rounds of a row. It saves time on those figures of the peers that no bound depends on.
func (c config) farRounds(row farRow, system string) int {
	switch {
	case c.far.isThorough, !isFarPeer(system), row.bound.peerShare > 0:
		return c.rounds
	case row.isLong, row.data.folder == agedSources.folder:
		return 0
	}
	return 1
}

// runFar measures the selected rows of the set far on one system after the other, and prints them.
func runFar(ctx context.Context, c config, selected map[string]bool) (err error) {
	rows := slices.DeleteFunc(slices.Clone(farRows), func(row farRow) bool { return !selected[row.name] })
	if len(rows) == 0 {
		return nil
	}
	if c.before == "" && slices.Contains(c.far.systems, systemBefore) {
		return errors.New("the system before needs -before")
	}
	if c.tree, err = c.sourceDir("src/crypto"); err != nil {
		return err
	}
	report := farReport{farConfig: c.far, samples: map[farCell]farSample{}}
	var failures []error
	for _, system := range c.far.systems {
		if ctx.Err() != nil {
			break
		}
		if err := measureFar(ctx, c, system, rows, report.samples); err != nil {
			failures = append(failures, fmt.Errorf("far rows on %s: %w", system, err))
		}
	}
	if c.far.page != "" && ctx.Err() == nil {
		failures = append(failures, report.writePage())
	}
	return errors.Join(append(failures, report.print(os.Stdout, rows))...)
}

// farSite is a site with a desktop behind a shaped link, and one with a perfect link. Between rounds, neither has a
// mount, so no lock is held and no client has a cache.
type farSite struct {
	*site
	system    string
	near, far *box
	rounds    int // that have begun; it names their folders
}

func measureFar(ctx context.Context, c config, system string, rows []farRow, into map[farCell]farSample) (err error) {
	if system == systemBefore {
		c.dfs = c.before
	}
	rows = slices.DeleteFunc(slices.Clone(rows), func(row farRow) bool { return c.farRounds(row, system) == 0 })
	if len(rows) == 0 {
		return nil
	}
	c.network = harness.NewSwitch()
	s, err := startSite(ctx, c, farSoftware[system], [][]int64{{8 * gibi}, {8 * gibi}, {8 * gibi}}, lab.Limits{})
	defer func() {
		c.network.Heal()
		err = errors.Join(err, s.stop())
	}()
	if err != nil {
		return err
	}
	s.unmount()
	s.layout = system
	f := &farSite{site: s, system: system, near: s.desks[0], far: s.desks[1]}
	f.far.mountFlags = strings.Fields(c.far.mountFlags)
	err = f.fromNear(func() error { return f.makeFixtures(rows) })
	f.endMounts()
	if err != nil {
		return err
	}
	for _, row := range rows {
		err = errors.Join(err, f.measureRow(row, into))
	}
	return err
}

// fromNear calls change with a new near mount, and waits until the servers are idle. endMounts must follow.
func (f *farSite) fromNear(change func() error) error {
	if err := f.software.mount(f.site, f.near); err != nil {
		return err
	}
	return cmp.Or(change(), durable.SyncDir(f.near.mnt), f.software.settle(f.site))
}

// endMounts kills the clients of MooseFS, which take seconds to stop. They have sent each file when it was closed.
func (f *farSite) endMounts() {
	if f.system == systemMooseFS {
		f.near.end(syscall.SIGKILL)
		f.far.end(syscall.SIGKILL)
	}
	f.unmount()
}

// needsRound reports whether another round follows the given ones, which have taken so long together.
func (c config) needsRound(row farRow, system string, done int, took time.Duration) bool {
	if row.slowestOf > 0 {
		return done < row.slowestOf
	}
	return done < c.farRounds(row, system) && took < farRoundsTime
}

// counted returns the round that counts.
func (row farRow) counted(samples []farSample) farSample {
	slices.SortFunc(samples, func(a, b farSample) int { return cmp.Compare(a.took, b.took) })
	if row.slowestOf > 0 {
		return samples[len(samples)-1]
	}
	return samples[len(samples)/2]
}

// measureRow stores the round that counts, for each round-trip time.
func (f *farSite) measureRow(row farRow, into map[farCell]farSample) error {
	roundTrips := f.c.far.roundTrips
	if row.isLong {
		roundTrips = roundTrips[len(roundTrips)-1:]
	}
	for _, roundTrip := range roundTrips {
		if f.ctx.Err() != nil {
			break
		}
		var samples []farSample
		for start := time.Now(); f.c.needsRound(row, f.system, len(samples), time.Since(start)); {
			sample, err := f.measureRound(row, roundTrip)
			if err != nil {
				return fmt.Errorf("%s at %v: %w", row.name, roundTrip, err)
			}
			fmt.Fprintf(os.Stderr, "%s on %s at %v: %s, from %s\n", row.name, f.system, roundTrip,
				sample.timeCell(), sample.began.Format("15:04:05.000"))
			samples = append(samples, sample)
		}
		into[farCell{row.name, f.system, roundTrip}] = row.counted(samples)
	}
	return nil
}

func (f *farSite) measureRound(row farRow, roundTrip time.Duration) (farSample, error) {
	f.rounds++
	r := &farRound{farSite: f, label: fmt.Sprint(row.name, "-", roundTrip), folder: row.data.folder}
	defer f.endMounts()
	if row.changesData {
		r.folder += fmt.Sprint("-", f.rounds)
		if err := f.fromNear(func() error { return f.makeFixture(row.data, r.folder) }); err != nil {
			return farSample{}, err
		}
		if !row.hasCreator {
			f.endMounts()
		}
	}
	shape := hop.Shape{BitsPerSecond: farLinkBits, Queue: row.queue, Delay: roundTrip / 2}
	if err := f.far.link.SetLink(hop.Both(shape)); err != nil {
		return farSample{}, err
	}
	defer f.c.network.Heal()
	err := r.count(func() error { return f.software.mount(f.site, f.far) })
	if err == nil && row.load != nil {
		err = row.load(r)
	}
	return r.sample, err
}
