package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"dfs/internal/base/hostfile/durable"
)

// A program is stopped after this time on a peer, and on dfs.
const farPeerLimit, farLimit = 4 * time.Second, time.Minute

// completeness says how a sample's figures were found.
type completeness int

const (
	ranToItsEnd  completeness = iota
	extrapolated              // from the lines that a stopped program had printed
	lowerBound                // a stopped program had printed nothing
)

// farSample is the result of one round.
type farSample struct {
	began        time.Time
	took         time.Duration
	linkBytes    int64 // in both directions
	completeness completeness

	fileBytes    int64   // of a row that moves one large file
	farPerSecond float64 // the far mount's creates, in a row that times the near mount
}

// farRound is one round of a row. Its last count makes the sample.
type farRound struct {
	*farSite
	label  string // names the profiles
	folder string
	sample farSample
}

func (r *farRound) file(name string) string { return filepath.Join(r.far.mnt, r.folder, name) }

func (r *farRound) count(work func() error) error {
	before, start := r.far.link.Traffic(), time.Now()
	err := work()
	traffic := r.far.link.Traffic().Since(before)
	r.sample = farSample{began: start, took: time.Since(start), linkBytes: traffic.Up + traffic.Down}
	return err
}

// timed is count with profiles.
func (r *farRound) timed(work func() error) error {
	defer r.profile(r.label)()
	return r.count(work)
}

// timedEach records the median time and the mean bytes of n steps. A pause precedes each step.
func (r *farRound) timedEach(n int, pause time.Duration, step func(i int) error) error {
	times := make([]time.Duration, n)
	err := r.timed(func() error {
		for i := range times {
			time.Sleep(pause)
			start := time.Now()
			if err := step(i); err != nil {
				return err
			}
			times[i] = time.Since(start)
		}
		return nil
	})
	r.sample.took = median(times)
	r.sample.linkBytes /= int64(n)
	return err
}

// farProgram is a command whose output shows its progress, and that it has done all of its work.
type farProgram struct {
	args      []string
	lines     int
	needsSync bool
}

func (r *farRound) timedProgram(p farProgram) error {
	limit := farLimit
	if isFarPeer(r.system) {
		limit = farPeerLimit
	}
	ctx, cancel := context.WithTimeout(r.ctx, limit)
	defer cancel()
	var output, complaints bytes.Buffer
	cmd := exec.CommandContext(ctx, "stdbuf", append([]string{"-oL"}, p.args...)...)
	cmd.Stdout, cmd.Stderr = &output, &complaints
	err := r.timed(func() error {
		if err := cmd.Run(); err != nil || !p.needsSync {
			return cmp.Or(ctx.Err(), err)
		}
		return durable.SyncDir(r.far.mnt)
	})
	switch lines := bytes.Count(output.Bytes(), []byte("\n")); {
	case errors.Is(err, context.DeadlineExceeded):
		r.sample.extrapolate(lines, p.lines)
	case err != nil:
		return fmt.Errorf("%s: %w: %s", p.args[0], err, lastLine(complaints.Bytes()))
	case lines != p.lines:
		return fmt.Errorf("%s printed %d lines instead of %d", p.args[0], lines, p.lines)
	}
	return nil
}

func (s *farSample) extrapolate(done, total int) {
	if done == 0 {
		s.completeness = lowerBound
		return
	}
	s.completeness = extrapolated
	s.took = s.took * time.Duration(total) / time.Duration(done)
	s.linkBytes = s.linkBytes * int64(total) / int64(done)
}
