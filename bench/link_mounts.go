package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/bench/lab"
	"dfs/internal/base/hostfile/durable"
	"dfs/tests/support/hop"
)

const (
	slowestLinkBits = 256_000
	linkBytesMax    = 1.15
	smallSaveMax    = 3 * time.Second
	lossyShareMin   = 0.8

	noteBytes, copiedNotes = 4096, 20
	savePause              = time.Second
	// A save waits for at least one write call of the upload.
	cpCallBytes, largestCallBytes = 128 << 10, 1 << 20
)

// homeLink has a round trip of 20 ms, and a queue of 300 ms.
func homeLink(bitsPerSecond int64) hop.Shape {
	return hop.Shape{BitsPerSecond: bitsPerSecond, Delay: 10 * time.Millisecond}
}

// benchLinkSlowest doubles the rate for each kind of mount until a copy passes.
func benchLinkSlowest(c config) ([]result, error) {
	return onLinkSite(c, func(s *site) (results []result, _ error) {
		passed := map[string]bool{}
		for rate := int64(slowestLinkBits); rate <= 32*slowestLinkBits && len(passed) < len(mountKinds); rate *= 2 {
			remotes, err := s.addRemotes(homeLink(rate))
			if err != nil {
				return nil, err
			}
			remotes = slices.DeleteFunc(remotes, func(r *remote) bool { return passed[r.kind.name] })
			for i, row := range measureRemotes(remotes, (*remote).copyAndRead) {
				if row.met {
					passed[remotes[i].kind.name] = true
				}
				row.met = row.met && rate == slowestLinkBits
				results = append(results, row)
			}
			s.c.network.Heal()
		}
		return results, nil
	})
}

func (r *remote) copyAndRead() (result, error) {
	const expiry = "the lease has expired"
	before, unreadable := r.site.countLogged(r.box, expiry)
	start := time.Now()
	var tasks errgroup.Group
	tasks.Go(r.copyFiles)
	tasks.Go(r.download)
	failed := tasks.Wait()
	after, err := r.site.countLogged(r.box, expiry)
	return result{
		name:  fmt.Sprintf("a copy and a read beside it at %d kbit/s", r.shape.BitsPerSecond/1000),
		value: fmt.Sprintf("whole after %.0f s, with %d expired leases", time.Since(start).Seconds(), after-before),
		bound: fmt.Sprintf("no expired lease at %d kbit/s", slowestLinkBits/1000), met: after == before,
	}, cmp.Or(failed, unreadable, err)
}

// copyFiles writes a large file and some notes as cp does, syncs once, and verifies them through another mount.
func (r *remote) copyFiles() error {
	sizes := append([]int64{r.fileBytes}, slices.Repeat([]int64{noteBytes}, copiedNotes)...)
	for i, size := range sizes {
		path := r.path(fmt.Sprint("copy", i))
		if err := os.WriteFile(path, contentOf(path, size), 0o644); err != nil {
			return err
		}
	}
	err := durable.SyncDir(r.mnt)
	for i := 0; i < len(sizes) && err == nil; i++ {
		err = readVerified(r.fromDesk(fmt.Sprint("copy", i)), sizes[i])
	}
	return err
}

// benchRemotes returns a scenario with a remote of each kind behind each shape. It runs the measurements in turn.
func benchRemotes(shapes []hop.Shape, measurements ...func(*remote) (result, error)) func(config) ([]result, error) {
	measure := func(s *site) (results []result, _ error) {
		var remotes []*remote
		for _, shape := range shapes {
			added, err := s.addRemotes(shape)
			if err != nil {
				return nil, err
			}
			remotes = append(remotes, added...)
		}
		for _, measurement := range measurements {
			results = append(results, measureRemotes(remotes, measurement)...)
		}
		return results, nil
	}
	return func(c config) ([]result, error) { return onLinkSite(c, measure) }
}

var (
	benchLinkBytes = benchRemotes([]hop.Shape{homeLink(1e6), homeLink(2e6), homeLink(4e6), homeLink(8e6)},
		(*remote).bytesOfRead, (*remote).bytesOfWrite)
	benchLinkSave = benchRemotes([]hop.Shape{homeLink(2e6)},
		func(r *remote) (result, error) { return r.saveBesideUpload(cpCallBytes) },
		func(r *remote) (result, error) { return r.saveBesideUpload(largestCallBytes) })
	benchLinkLoss = benchRemotes([]hop.Shape{{Delay: 25 * time.Millisecond, Loss: 0.02}},
		(*remote).speedOfRead, (*remote).speedOfWrite)
)

func (r *remote) bytesOfRead() (result, error) {
	traffic, err := r.trafficOf(r.download)
	return r.judgeBytes("read", traffic.Down), err
}

func (r *remote) bytesOfWrite() (result, error) {
	traffic, err := r.trafficOf(r.upload)
	return r.judgeBytes("written", traffic.Up), cmp.Or(err, r.verifyUpload())
}

// trafficOf counts until the link is quiet, because a second copy of the data may be on its way when transfer returns.
func (r *remote) trafficOf(transfer func() error) (hop.Traffic, error) {
	const quietBytesPerSecond = 8 << 10
	before := r.link.Traffic()
	err := transfer()
	busy := await(func() error {
		last := r.link.Traffic()
		time.Sleep(time.Second)
		if more := r.link.Traffic().Since(last); more.Up+more.Down > quietBytesPerSecond {
			return errors.New("the link stays busy")
		}
		return nil
	})
	return r.link.Traffic().Since(before), cmp.Or(err, busy)
}

// judgeBytes allows nothing for parity, which only the nodes send.
func (r *remote) judgeBytes(verb string, linkBytes int64) result {
	perByte := float64(linkBytes) / float64(r.fileBytes)
	return result{
		name:  fmt.Sprintf("bytes on a link of %d Mbit/s for each byte %s", r.shape.BitsPerSecond/1e6, verb),
		value: fmt.Sprintf("%.2f", perByte),
		bound: fmt.Sprint("at most ", linkBytesMax), met: perByte <= linkBytesMax,
	}
}

// saveBesideUpload saves a note again and again while the upload lasts.
func (r *remote) saveBesideUpload(callBytes int) (result, error) {
	row := result{name: fmt.Sprintf("the slowest small save beside an upload in calls of %d KiB, at 2 Mbit/s", callBytes>>10),
		bound: fmt.Sprint("at most ", smallSaveMax)}
	uploaded := make(chan error, 1)
	go func() { uploaded <- writeInCalls(r.path("upload"), r.fileBytes, callBytes) }()
	var times []time.Duration
	var err error
	for time.Sleep(savePause); len(uploaded) == 0 && err == nil; time.Sleep(savePause) {
		start := time.Now()
		err = cmp.Or(writeSynced(r.path("note.new"), noteBytes), os.Rename(r.path("note.new"), r.path("note")))
		times = append(times, time.Since(start))
	}
	if err = cmp.Or(err, <-uploaded); err != nil || len(times) == 0 {
		return row, cmp.Or(err, errors.New("the upload ended before the first save"))
	}
	row.value, row.met = judgeTime(slices.Max(times), smallSaveMax)
	row.value += fmt.Sprintf("; the median of %d is %.3g s", len(times), median(times).Seconds())
	return row, r.verifyUpload()
}

func (r *remote) speedOfRead() (result, error) {
	return r.judgeSpeed("read", r.download, r.site.boxes[0], r.box)
}

func (r *remote) speedOfWrite() (result, error) {
	row, err := r.judgeSpeed("write", r.upload, r.box, r.site.boxes[0])
	return row, cmp.Or(err, r.verifyUpload())
}

// judgeSpeed compares a transfer with a TCP stream of the file's size. The link has no rate, so both can run at once.
func (r *remote) judgeSpeed(verb string, transfer func() error, from, to *box) (result, error) {
	var tcp float64
	var stream errgroup.Group
	stream.Go(func() (err error) {
		tcp, err = lab.StreamSpeed(from.Host, to.Host, 0, r.fileBytes)
		return err
	})
	start := time.Now()
	err := transfer()
	speed := float64(r.fileBytes) / time.Since(start).Seconds()
	err = cmp.Or(err, stream.Wait())
	return result{
		name:    "a large " + verb + " with 50 ms of round trip and 2% of loss",
		value:   fmt.Sprintf("%.0f kB/s, which is %.2f ×", speed/1000, speed/tcp),
		against: fmt.Sprintf("%.0f kB/s of one TCP stream", tcp/1000),
		bound:   fmt.Sprint("at least ", lossyShareMin, " ×, and no call fails"), met: speed/tcp >= lossyShareMin,
	}, err
}
