package main

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"
)

const (
	shareRoundBytes  = 512 << 20
	shareHugeBytes   = 4 << 30
	shareClients     = 50
	shareClientBytes = 32 << 20
	shareRatioMin    = 0.9
	sftpUpRatioMin   = 1.0
	shareMemoryMax   = 256 << 20
)

// route is a way to move a file into the cluster and out again. Names are relative to the cluster's root.
type route struct {
	name     string
	pid      int // of its share
	up, down func(local, name string) error
	list     func() error // lists the root; only SFTP and WebDAV have it
}

// shareFarm is a TLS cluster with a mount, and the servers in front of it.
type shareFarm struct {
	*farm
	servers []*exec.Cmd
}

func newShareFarm(c config, name string) *shareFarm {
	c.profiles = "" // neither a share nor sshd has a profiling port
	return &shareFarm{farm: &farm{c: c, dir: filepath.Join(c.dir, name), host: "127.0.0.1"}}
}

func (f *shareFarm) close() error {
	for _, server := range f.servers {
		_ = server.Process.Kill()
		_ = server.Wait()
	}
	return f.stop()
}

// benchShares compares SFTP with OpenSSH's server on a mount and WebDAV with dfs cp, and measures the shares' memory.
func benchShares(c config) (r []result, err error) {
	f := newShareFarm(c, "shares")
	defer func() { err = cmp.Or(err, f.close()) }()
	if err := f.startWarm(f.startTLSNodes, f.configOf("desk")); err != nil {
		return nil, err
	}
	var routes [5]route
	for i, start := range []func() (route, error){f.startSFTP, f.startWebDAV, f.start9P, f.startOpenSSH, f.startCp} {
		if routes[i], err = start(); err != nil {
			return nil, err
		}
	}
	for i, upRatioMin := range []float64{sftpUpRatioMin, shareRatioMin} {
		rates, err := f.compare(routes[i], routes[3+i], [2]float64{upRatioMin, shareRatioMin})
		if r = append(r, rates...); err != nil {
			return r, err
		}
	}
	for _, share := range routes[:3] {
		memory, err := f.memory(share)
		if err != nil {
			return r, err
		}
		r = append(r, memory)
	}
	return r, nil
}

// listen starts a server, with a free address in place of ADDRESS in its arguments.
func (f *shareFarm) listen(log, program string, args ...string) (addr string, pid int, err error) {
	l, err := net.Listen("tcp", f.host+":0")
	if err != nil {
		return "", 0, err
	}
	addr, _ = l.Addr().String(), l.Close()
	for i := range args {
		args[i] = strings.Replace(args[i], "ADDRESS", addr, 1)
	}
	server, err := f.spawn(log, program, args...)
	if err != nil {
		return "", 0, err
	}
	f.servers = append(f.servers, server)
	for start := time.Now(); time.Since(start) < farmWait; time.Sleep(50 * time.Millisecond) {
		if conn, err := net.Dial("tcp", addr); err == nil {
			return addr, server.Process.Pid, conn.Close()
		}
	}
	return "", 0, fmt.Errorf("%s did not start", log)
}

func (f *shareFarm) source(bytes int64) (string, error) {
	file, err := os.Create(filepath.Join(f.dir, "source"))
	if err != nil {
		return "", err
	}
	_, err = io.CopyN(file, rand.Reader, bytes)
	return file.Name(), cmp.Or(err, file.Sync(), file.Close())
}

// roundTrip returns the rates up and down in MB/s. The mount's caches are emptied in between, since a share has none.
func (f *shareFarm) roundTrip(way route, source string, bytes int64) (rates [2]float64, err error) {
	m, back := f.mounts[0], filepath.Join(f.dir, "back")
	start := time.Now()
	err = way.up(source, "large")
	rates[0] = float64(bytes) / 1e6 / time.Since(start).Seconds()
	if err := cmp.Or(err, f.unmount(m), f.remount(m, "--config", f.configOf("desk"))); err != nil {
		return rates, err
	}
	start = time.Now()
	err = way.down(back, "large")
	rates[1] = float64(bytes) / 1e6 / time.Since(start).Seconds()
	return rates, cmp.Or(err, execute("cmp", source, back), os.Remove(back), removeSynced(m.dir, "large"))
}

// compare measures a share against a baseline. ratiosMin has the bounds up and down.
func (f *shareFarm) compare(share, baseline route, ratiosMin [2]float64) (r []result, _ error) {
	bytes := shareRoundBytes / f.c.shrink
	source, err := f.source(bytes)
	if err != nil {
		return nil, err
	}
	var rates [2][2][]float64 // by route and direction
	for range f.c.rounds {
		for i, way := range []route{share, baseline} {
			got, err := f.roundTrip(way, source, bytes)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", way.name, err)
			}
			rates[i][0], rates[i][1] = append(rates[i][0], got[0]), append(rates[i][1], got[1])
		}
	}
	for i, direction := range []string{"up", "down"} {
		ours, theirs := rates[0][i], rates[1][i]
		ratio := median(ours) / median(theirs)
		r = append(r, result{
			name:    fmt.Sprintf("%s: %d MiB %s", share.name, bytes>>20, direction),
			value:   fmt.Sprintf("%.0f MB/s = %.2f x (%.0f)", median(ours), ratio, ours),
			against: fmt.Sprintf("%s: %.0f MB/s (%.0f)", baseline.name, median(theirs), theirs),
			bound:   fmt.Sprintf("at least %.1f x", ratiosMin[i]), met: ratio >= ratiosMin[i],
		})
	}
	return r, nil
}

func (f *shareFarm) memory(share route) (result, error) {
	huge, err := f.peakAfter(share, 1, shareHugeBytes/f.c.shrink)
	if err != nil {
		return result{}, err
	}
	crowd, err := f.peakAfter(share, shareClients, shareClientBytes/f.c.shrink)
	return result{
		name:    fmt.Sprintf("%s: peak resident memory with %d clients", share.name, shareClients),
		value:   fmt.Sprintf("%d MiB", crowd>>20),
		against: fmt.Sprintf("with one file of %d MiB: %d MiB", shareHugeBytes/f.c.shrink>>20, huge>>20),
		bound:   fmt.Sprintf("under %d MiB", shareMemoryMax>>20), met: max(huge, crowd) < shareMemoryMax,
	}, err
}

// peakAfter lets clients upload and download a file each, and returns the share's peak resident bytes so far.
func (f *shareFarm) peakAfter(share route, clients int, bytes int64) (uint64, error) {
	source, err := f.source(bytes)
	if err != nil {
		return 0, err
	}
	var group errgroup.Group
	for i := range clients {
		name := fmt.Sprint("client", i)
		back := filepath.Join(f.dir, name)
		group.Go(func() error {
			return cmp.Or(share.up(source, name), share.down(back, name), execute("cmp", source, back),
				os.Remove(back), removeSynced(f.mounts[0].dir, name))
		})
	}
	if err := group.Wait(); err != nil {
		return 0, fmt.Errorf("%s: %w", share.name, err)
	}
	return share.peakBytes()
}

func (r route) peakBytes() (uint64, error) {
	process, err := procfs.NewProc(r.pid)
	if err != nil {
		return 0, err
	}
	status, err := process.NewStatus()
	return status.VmHWM, err
}
