package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	listingNames   = 100_000
	listingClients = 4
	// listingSlowdownMax allows half as much again as the listings would take one after another.
	listingSlowdownMax = 1.5 * listingClients
)

// benchListings lists a large directory through shares, alone and with several clients at once.
func benchListings(c config) (r []result, err error) {
	f := newShareFarm(c, "listings")
	defer func() { err = cmp.Or(err, f.close()) }()
	if err := f.startWarm(f.startTLSNodes, f.configOf("desk")); err != nil {
		return nil, err
	}
	names := listingNames / int(c.shrink)
	for i := range names {
		if err := os.WriteFile(filepath.Join(f.mounts[0].dir, fmt.Sprintf("photo-%06d.jpg", i)), nil, 0o644); err != nil {
			return nil, err
		}
	}
	if err := f.unmount(f.mounts[0]); err != nil {
		return nil, err
	}
	for _, start := range []func() (route, error){f.startWebDAV, f.startSFTP} {
		share, err := start()
		if err != nil {
			return r, err
		}
		rows, err := f.measureListings(share, names)
		if err != nil {
			return r, fmt.Errorf("%s: %w", share.name, err)
		}
		r = append(r, rows...)
	}
	return r, nil
}

func (f *shareFarm) measureListings(share route, names int) ([]result, error) {
	if err := share.list(); err != nil { // fills the node's cache
		return nil, err
	}
	seconds := map[int][]float64{} // by the number of clients
	for range f.c.rounds {
		for _, clients := range []int{1, listingClients} {
			start := time.Now()
			var group errgroup.Group
			for range clients {
				group.Go(share.list)
			}
			if err := group.Wait(); err != nil {
				return nil, err
			}
			seconds[clients] = append(seconds[clients], time.Since(start).Seconds())
		}
	}
	alone, together := median(seconds[1]), median(seconds[listingClients])
	peak, err := share.peakBytes()
	return []result{{
		name:    fmt.Sprintf("%s: %d listings of %d names at once", share.name, listingClients, names),
		value:   fmt.Sprintf("%.1f s = %.1f x", together, together/alone),
		against: fmt.Sprintf("one: %.1f s", alone),
		bound:   fmt.Sprintf("at most %.0f x", listingSlowdownMax), met: together/alone <= listingSlowdownMax,
	}, {
		name:  share.name + ": peak resident memory with these listings",
		value: fmt.Sprintf("%d MiB", peak>>20),
		bound: fmt.Sprintf("under %d MiB", shareMemoryMax>>20), met: peak < shareMemoryMax,
	}}, err
}
