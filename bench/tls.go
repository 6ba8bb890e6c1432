package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"time"
)

const (
	tlsSyncFactorMax = 1.15
	tlsCPUFactorMax  = 1.2
	// tlsHops is how often a written byte crosses the network: to the leader, and from there to each follower.
	tlsHops       = farmNodes
	tlsRoundBytes = 256 << 20
	gibi          = 1 << 30
)

// tlsSample is one round on one cluster.
type tlsSample struct {
	sync      time.Duration // the median write with fdatasync
	bulk, cpu time.Duration // the elapsed and the processor time for tlsRoundBytes
}

// benchTLS compares a TLS cluster with a plain one. Both run at once and take turns, so both see the same machine.
func benchTLS(c config) (r []result, err error) {
	plain := &farm{c: c, dir: filepath.Join(c.dir, "plain"), host: "127.0.0.1"}
	secure := &farm{c: c, dir: filepath.Join(c.dir, "tls"), host: "127.0.0.1"}
	defer func() { err = cmp.Or(err, plain.stop(), secure.stop()) }()
	if err := plain.startWarm(plain.startPlainNodes, "none"); err != nil {
		return nil, err
	}
	if err := secure.startWarm(secure.startTLSNodes, secure.configOf("desk")); err != nil {
		return nil, err
	}
	var plainSync, tlsSync, added, bareAdded, plainRates, tlsRates []float64
	perGiB := func(d time.Duration) float64 { return d.Seconds() * gibi / tlsRoundBytes }
	for range c.rounds {
		p, err := plain.sample()
		if err != nil {
			return nil, err
		}
		s, err := secure.sample()
		if err != nil {
			return nil, err
		}
		bare, err := bareTLSCost(tlsHops * tlsRoundBytes)
		if err != nil {
			return nil, err
		}
		plainSync, tlsSync = append(plainSync, p.sync.Seconds()*1e3), append(tlsSync, s.sync.Seconds()*1e3)
		added, bareAdded = append(added, perGiB(s.cpu-p.cpu)), append(bareAdded, perGiB(bare))
		plainRates = append(plainRates, tlsRoundBytes/1e6/p.bulk.Seconds())
		tlsRates = append(tlsRates, tlsRoundBytes/1e6/s.bulk.Seconds())
	}
	syncFactor, cpuFactor := median(tlsSync)/median(plainSync), median(added)/median(bareAdded)
	return []result{{
		name:    "TLS: 4 KiB write + fdatasync, median",
		value:   fmt.Sprintf("%.2f ms = %.2f x (%.2f)", median(tlsSync), syncFactor, tlsSync),
		against: fmt.Sprintf("a plain cluster: %.2f ms (%.2f)", median(plainSync), plainSync),
		bound:   fmt.Sprintf("at most %.2f x", tlsSyncFactorMax), met: syncFactor <= tlsSyncFactorMax,
	}, {
		name: "TLS: processor time added for each GiB written",
		value: fmt.Sprintf("%.2f s = %.2f x (%.2f); %.0f MB/s, plain %.0f MB/s",
			median(added), cpuFactor, added, median(tlsRates), median(plainRates)),
		against: fmt.Sprintf("a bare tls.Conn, %d hops: %.2f s (%.2f)", tlsHops, median(bareAdded), bareAdded),
		bound:   fmt.Sprintf("at most %.1f x", tlsCPUFactorMax), met: median(added) <= tlsCPUFactorMax*median(bareAdded),
	}}, nil
}

// startWarm starts the nodes and one mount with the given configuration, and warms the cluster up.
func (f *farm) startWarm(startNodes func() error, mountConfig string) error {
	if err := os.MkdirAll(f.dir, 0o755); err != nil {
		return err
	}
	if err := startNodes(); err != nil {
		return err
	}
	m, err := f.mount("--config", mountConfig)
	if err != nil {
		return err
	}
	return warm(m.dir)
}

func (f *farm) configOf(name string) string { return filepath.Join(f.dir, name) }

// command runs dfs with the named configuration and returns its standard output.
func (f *farm) command(name string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(f.c.dfs, append(args, "--config", f.configOf(name))...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return out, fmt.Errorf("dfs %s: %w\n%s%s", args[0], err, out, &stderr)
	}
	return out, nil
}

var (
	tokenForm = regexp.MustCompile(`dfs1\w+`)
	voterLine = regexp.MustCompile(`"voter": *true`)
)

// noSchedule keeps the snapshots of a new cluster out of the figures.
var noSchedule = []string{"snapshot", "schedule", "--hourly", "0", "--daily", "0", "--weekly", "0"}

// startTLSNodes builds a cluster as a user does, and logs in as "desk" with the role mount.
func (f *farm) startTLSNodes() error {
	if err := f.chooseAddresses(); err != nil {
		return err
	}
	var tokens []string
	for i, addr := range f.addrs {
		enrol := []string{"init"}
		if i > 0 {
			enrol = []string{"join", tokens[i-1]}
		}
		id := fmt.Sprintf("n%d", i)
		flags := []string{"--no-start", "--id", id, "--listen", addr}
		out, err := f.command(id, slices.Concat(enrol, flags, f.enrolFlags[i])...)
		if err != nil {
			return err
		}
		tokens = append(tokens, tokenForm.FindAllString(string(out), -1)...)
		if err := f.startNode(id, "--config", f.configOf(id)); err != nil {
			return err
		}
		if err := f.awaitVoters(i + 1); err != nil {
			return err
		}
	}
	if _, err := f.command("n0", noSchedule...); err != nil {
		return err
	}
	token, err := f.command("n0", "token", "create", "--role", "mount")
	if err != nil {
		return err
	}
	_, err = f.command("desk", "login", string(token))
	return err
}

func (f *farm) awaitVoters(want int) error {
	return await(func() error {
		status, _ := f.command("n0", "status", "--json") // it fails while the cluster is incomplete
		if len(voterLine.FindAll(status, -1)) < want {
			return fmt.Errorf("the cluster has not %d voters:\n%s", want, status)
		}
		return nil
	})
}

// sample measures one round through the first mount.
func (f *farm) sample() (s tlsSample, err error) {
	mnt := f.mounts[0].dir
	if s.sync, err = syncedWrites(filepath.Join(mnt, "synced"), syncWrites); err != nil {
		return s, err
	}
	before, err := f.cpu()
	if err != nil {
		return s, err
	}
	if s.bulk, err = writeFile(mnt, "bulk", tlsRoundBytes); err != nil {
		return s, err
	}
	after, err := f.cpu()
	s.cpu = after - before
	return s, cmp.Or(err, removeSynced(mnt, "bulk"))
}

// cpu returns the processor time that the nodes and the first mount have used.
func (f *farm) cpu() (total time.Duration, err error) {
	for _, cmd := range append([]*exec.Cmd{f.mounts[0].cmd}, f.nodes...) {
		used, err := cpu(cmd.Process.Pid)
		if err != nil {
			return 0, err
		}
		total += used
	}
	return total, nil
}
