package main

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"dfs/bench/lab"
)

const (
	cameraFrameBytes = 32 << 10
	cameraFrameEvery = 60 * time.Millisecond
	cameraFrames     = 1000
	// firstSpares is how many segments a new log fills with zeros in its first MiBs. They are no cost of the camera.
	firstSpares = 2
)

var dirtyMetric = regexp.MustCompile(`(?m)^dfs_mount_dirty_bytes\S* (\S+)$`)

// benchCamera measures how much of a slow stream passes through the stores' disks, and how much of it waits in the mount.
func benchCamera(c config) (_ []result, err error) {
	var disks lab.Lab
	f := &farm{c: c, dir: filepath.Join(c.dir, "camera"), host: "127.0.0.1"}
	defer func() { err = cmp.Or(err, f.stop(), disks.Close()) }()
	stores := make([]*lab.Disk, farmNodes)
	for i := range stores {
		if stores[i], err = disks.AddDisk(fmt.Sprint(f.dir, "-ssd", i), 4*gibi, lab.Limits{}); err != nil {
			return nil, err
		}
		f.enrolFlags[i] = []string{"--data", filepath.Join(stores[i].Dir, "store")}
	}
	cam, err := startCamera(f)
	if err != nil {
		return nil, err
	}
	for range firstSpares {
		if err := cam.fillSpare(); err != nil {
			return nil, err
		}
	}
	frames := cameraFrames / c.shrink
	written, err := mostWritten(stores, func() error { return cam.record(frames) })
	share := float64(written) / float64(frames*cameraFrameBytes)
	waiting := time.Duration(cam.peakDirtyBytes/cameraFrameBytes) * cameraFrameEvery
	return []result{
		{"camera: written to the busiest store's disk", fmt.Sprintf("%.0f%%", 100*share), "the camera's data",
			"at most 25%", share <= 0.25},
		{"camera: the most footage that is dirty", waiting.String(), "-", "at most 1 s", waiting <= time.Second},
	}, err
}

// mostWritten returns the most bytes that a load writes to one of the disks, including those left in the page cache.
func mostWritten(disks []*lab.Disk, load func() error) (most int64, err error) {
	synced := func(d *lab.Disk) (int64, error) {
		syncErr := d.Evict()
		traffic, err := d.Traffic()
		return traffic.In, cmp.Or(syncErr, err)
	}
	before := make([]int64, len(disks))
	for i, d := range disks {
		if before[i], err = synced(d); err != nil {
			return 0, err
		}
	}
	if err := load(); err != nil {
		return 0, err
	}
	for i, d := range disks {
		after, err := synced(d)
		if err != nil {
			return 0, err
		}
		most = max(most, after-before[i])
	}
	return most, nil
}

// camera writes frames to a mount.
type camera struct {
	dir, metricsAddr string
	peakDirtyBytes   float64
}

// startCamera starts the farm's nodes with TLS and a pool, and one mount.
func startCamera(f *farm) (*camera, error) {
	s := &dfsSystem{c: f.c, tls: true, pool: true, farm: f}
	if err := f.startTLSNodes(); err != nil {
		return nil, err
	}
	if err := s.startPool(); err != nil {
		return nil, err
	}
	addr, err := f.debugAddr()
	if err != nil {
		return nil, err
	}
	m, err := f.mount(append(s.configFlags(), "--http", addr)...)
	return &camera{dir: m.dir, metricsAddr: addr}, err
}

// fillSpare adds over a MiB to each log, and waits while the log fills a spare segment.
func (c *camera) fillSpare() error {
	const records, fillTime = 400, 5 * time.Second
	file, err := os.OpenFile(filepath.Join(c.dir, "warm"), os.O_WRONLY|os.O_CREATE|os.O_SYNC, 0o644)
	if err != nil {
		return err
	}
	for i := 0; i < records && err == nil; i++ {
		_, err = file.Write([]byte{1})
	}
	time.Sleep(fillTime)
	return cmp.Or(err, file.Close())
}

func (c *camera) record(frames int64) (err error) {
	file, err := os.Create(filepath.Join(c.dir, "clip"))
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, file.Close()) }()
	ticks := time.Tick(cameraFrameEvery)
	for range frames {
		<-ticks
		if _, err := io.CopyN(file, rand.Reader, cameraFrameBytes); err != nil {
			return err
		}
		if err := c.noteDirty(); err != nil {
			return err
		}
	}
	return file.Sync()
}

func (c *camera) noteDirty() error {
	reply, err := http.Get("http://" + c.metricsAddr + "/metrics")
	if err != nil {
		return err
	}
	page, err := io.ReadAll(reply.Body)
	if err = cmp.Or(err, reply.Body.Close()); err != nil {
		return err
	}
	match := dirtyMetric.FindSubmatch(page)
	if match == nil {
		return fmt.Errorf("the mount's metrics lack its dirty bytes:\n%s", page)
	}
	dirty, err := strconv.ParseFloat(string(match[1]), 64)
	c.peakDirtyBytes = max(c.peakDirtyBytes, dirty)
	return err
}
