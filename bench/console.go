package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

const (
	consoleSessions  = 1000
	consoleMillisMax = 200
	consoleSamples   = 10
	// consolePause outlasts the console's cache, so that every request makes the node query the cluster.
	consolePause     = 1100 * time.Millisecond
	scrapedFactorMax = 1.02
	scrapedSeconds   = 3
)

// benchConsole measures what it costs to watch a cluster.
func benchConsole(c config) (r []result, err error) {
	d, err := startDev(c, "console")
	defer func() { err = cmp.Or(err, d.stop()) }()
	if err != nil {
		return nil, err
	}
	scraped, err := d.costOfScrapes()
	if err != nil {
		return nil, err
	}
	r, err = d.withSessions()
	return append(r, scraped), err
}

func (d *dev) get(node int, path string) ([]byte, error) {
	reply, err := (&http.Client{Timeout: farmWait}).Get("http://" + d.state.Nodes[node].HTTP + path)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", path, reply.Status)
	}
	return io.ReadAll(reply.Body)
}

// withSessions times dfs status and the console, each without and with consoleSessions further sessions.
func (d *dev) withSessions() (r []result, err error) {
	queries := []struct {
		name string
		run  func(sessions int) error
		few  []float64
	}{
		{name: "dfs status", run: func(int) error { return exec.Command(d.c.dfs, "status", d.state.Nodes[0].Address).Run() }},
		{name: "the console's JSON", run: d.overview},
	}
	for i, q := range queries {
		if queries[i].few, err = timeQuery(q.run, 1); err != nil {
			return nil, fmt.Errorf("%s: %w", q.name, err)
		}
	}
	stop, err := openSessions(d.c, "-n", fmt.Sprint(consoleSessions), d.state.Nodes[0].Address)
	if err != nil {
		return nil, err
	}
	defer stop()
	for _, q := range queries {
		many, err := timeQuery(q.run, 1+consoleSessions)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", q.name, err)
		}
		r = append(r, result{
			name:    fmt.Sprintf("%s, %d idle sessions", q.name, consoleSessions),
			value:   fmt.Sprintf("%.0f ms, slowest of %d: %.0f ms", median(many), consoleSamples, slices.Max(many)),
			against: fmt.Sprintf("1 session: %.0f ms", median(q.few)),
			bound:   fmt.Sprintf("slowest at most %d ms", consoleMillisMax), met: slices.Max(many) <= consoleMillisMax,
		})
	}
	return r, nil
}

func timeQuery(query func(sessions int) error, sessions int) (millis []float64, err error) {
	_ = query(sessions) // warms up; the console may still have its list from before the sessions
	for range consoleSamples {
		time.Sleep(consolePause)
		start := time.Now()
		if err := query(sessions); err != nil {
			return nil, err
		}
		millis = append(millis, time.Since(start).Seconds()*1000)
	}
	return millis, nil
}

// overview fails unless the console knows of that many sessions.
func (d *dev) overview(sessions int) error {
	body, err := d.get(0, "/api/overview")
	var o struct {
		Sessions struct{ Data struct{ Total int } }
	}
	if err := cmp.Or(err, json.Unmarshal(body, &o)); err != nil {
		return err
	}
	if o.Sessions.Data.Total < sessions {
		return fmt.Errorf("it shows %d sessions of %d", o.Sessions.Data.Total, sessions)
	}
	return nil
}

// openSessions runs the tool idlesessions, and returns when the sessions are open.
func openSessions(c config, args ...string) (stop func(), err error) {
	tool := filepath.Join(c.dir, "idlesessions")
	if err := execute("go", "-C", "..", "build", "-o", tool, "./tests/tools/idlesessions"); err != nil {
		return nil, err
	}
	cmd := exec.Command(tool, args...)
	cmd.Stderr = os.Stderr
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr, cmd.Start()); err != nil {
		return nil, err
	}
	stop = func() { _, _ = stdin.Close(), cmd.Wait() }
	if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		stop()
		return nil, fmt.Errorf("idlesessions has ended: %w", err)
	}
	return stop, nil
}

// costOfScrapes compares small durable writes while every node is scraped each second, and while none is.
func (d *dev) costOfScrapes() (result, error) {
	var quiet, scraped []float64
	for range 2 * d.c.rounds {
		without, err := d.syncedWrites()
		if err != nil {
			return result{}, err
		}
		done, failure := make(chan struct{}), make(chan error)
		go func() { failure <- d.scrape(done) }()
		with, err := d.syncedWrites()
		close(done)
		if err := cmp.Or(err, <-failure); err != nil {
			return result{}, err
		}
		quiet, scraped = append(quiet, without), append(scraped, with)
	}
	factor := median(scraped) / median(quiet)
	return result{
		name:    "4 KiB write + fsync, every node scraped each second",
		value:   fmt.Sprintf("%.3f ms = %.3f x (%.3f)", median(scraped), factor, scraped),
		against: fmt.Sprintf("not scraped: %.3f ms (%.3f)", median(quiet), quiet),
		bound:   fmt.Sprintf("at most %.2f x", scrapedFactorMax), met: factor <= scrapedFactorMax,
	}, nil
}

func (d *dev) scrape(done <-chan struct{}) error {
	for tick := time.Tick(time.Second); ; {
		for node := range d.state.Nodes {
			if _, err := d.get(node, "/metrics"); err != nil {
				return err
			}
		}
		select {
		case <-done:
			return nil
		case <-tick:
		}
	}
}

// syncedWrites returns the mean in milliseconds. The median would miss the few writes that meet a scrape.
func (d *dev) syncedWrites() (float64, error) {
	f, err := os.Create(filepath.Join(d.mnt, "synced"))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	block, start, n := make([]byte, 4096), time.Now(), 0
	for ; time.Since(start) < scrapedSeconds*time.Second; n++ {
		block[0] = byte(n) | 1
		_, err := f.WriteAt(block, 0)
		if err := cmp.Or(err, f.Sync()); err != nil {
			return 0, err
		}
	}
	return time.Since(start).Seconds() * 1000 / float64(n), nil
}
