package transport

import (
	"context"
	"io"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/base/parse"
	"dfs/internal/base/retry"
)

const (
	hostsFile     = "hosts.json"
	hostsMagic    = "dfs-hosts"
	hostsVersion  = 1
	hostsBytesMax = 1 << 20

	// KeepHosts looks for new peers every peersPoll, and for new addresses of known ones every hostsRefresh.
	peersPoll    = time.Second
	hostsRefresh = time.Minute
)

// hosts has the addresses of lower-case host names. No list is empty.
type hosts map[string][]netip.Addr

// LoadHosts lets this process fall back on the addresses that StoreHosts has left in dir.
func LoadHosts(dir string) { names.load(dir) }

// StoreHosts looks up the names in peers, which are host:port, and those that this process has resolved before. It adds
// their addresses to the file in dir, and writes only if that changes the file. A failed lookup changes nothing.
// If two processes write at once, the additions of one are missing until its next call.
func StoreHosts(ctx context.Context, dir string, peers []string) error {
	return names.store(ctx, dir, peers)
}

// KeepHosts repeats StoreHosts until ctx ends. It calls warn at the first of a series of failures.
func KeepHosts(ctx context.Context, dir string, peers func() []string, warn func(error)) {
	var known []string
	var storedAt time.Time
	for failing := false; retry.Sleep(ctx, peersPoll) == nil; {
		current := peers()
		if slices.Equal(current, known) && time.Since(storedAt) < hostsRefresh {
			continue
		}
		err := StoreHosts(ctx, dir, current)
		if err != nil && !failing {
			warn(err)
		}
		failing = err != nil
		known = current
		storedAt = time.Now()
	}
}

func (r *resolver) load(dir string) {
	stored := readHosts(dir)
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.Copy(r.stored, stored)
}

func (r *resolver) store(ctx context.Context, dir string, peers []string) error {
	fresh := r.lookUpAll(ctx, r.namesWith(peers))
	if len(fresh) == 0 {
		return nil
	}
	old := readHosts(dir)
	for name, ips := range old {
		if fresh[name] == nil && len(fresh) < namesMax {
			fresh[name] = ips
		}
	}
	if maps.EqualFunc(fresh, old, slices.Equal) {
		return nil
	}
	text, err := jsonfile.Encode(hostsMagic, hostsVersion, fresh)
	if err != nil {
		return err
	}
	return durable.WriteShared(filepath.Join(dir, hostsFile), text)
}

// namesWith returns the names that have been resolved, and those in peers. It leaves out localhost.
func (r *resolver) namesWith(peers []string) []string {
	r.mu.Lock()
	list := slices.Collect(maps.Keys(r.good))
	r.mu.Unlock()
	for _, peer := range peers {
		host := parse.Host(peer)
		if _, err := netip.ParseAddr(host); err != nil && host != "" {
			list = append(list, strings.ToLower(host))
		}
	}
	slices.Sort(list)
	return slices.DeleteFunc(slices.Compact(list), parse.IsLoopback)
}

// lookUpAll returns the results of the lookups that succeed. It sorts the addresses, which a name server may rotate.
func (r *resolver) lookUpAll(ctx context.Context, list []string) hosts {
	found := hosts{}
	var mu sync.Mutex
	var lookups sync.WaitGroup
	for _, name := range list {
		lookups.Go(func() {
			if ips, err := r.refresh(ctx, name); err == nil {
				mu.Lock()
				defer mu.Unlock()
				found[name] = slices.SortedFunc(slices.Values(r.worthStoring(name, ips)), netip.Addr.Compare)
			}
		})
	}
	lookups.Wait()
	return found
}

// readHosts takes a file that is missing, damaged or too new for an empty one.
func readHosts(dir string) (stored hosts) {
	f, err := os.Open(filepath.Join(dir, hostsFile))
	if err != nil {
		return nil
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, hostsBytesMax))
	if err != nil || jsonfile.Decode(text, hostsMagic, hostsVersion, &stored) != nil {
		return nil
	}
	maps.DeleteFunc(stored, func(_ string, ips []netip.Addr) bool {
		return len(ips) == 0 || slices.Contains(ips, netip.Addr{})
	})
	return stored
}
