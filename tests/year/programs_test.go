package year

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path"

	"golang.org/x/sys/unix"

	"dfs/internal/space/diskspace"
)

const (
	clipsDir    = "clips"
	photosDir   = "photos"
	torrentsDir = "torrents"
	uploadsDir  = "uploads"
	imageName   = "disk.img"
)

// programs are the users of the cluster. Each ends its day's work at the first ENOSPC.
type programs struct {
	recorder *recorder
	photos   *photos
	torrent  *torrent
	image    *image
	uploader *uploader
}

// newPrograms fills the cluster with what the programs have written in earlier years.
func newPrograms(f *files, random *rand.Rand) *programs {
	p := &programs{
		recorder: &recorder{files: f, random: fork(random)},
		photos:   &photos{files: f, random: fork(random)},
		torrent:  &torrent{files: f, random: fork(random)},
		image:    &image{files: f, random: fork(random), data: noise(random, imageBytes)},
		uploader: &uploader{files: f, random: fork(random)},
	}
	for _, dir := range []string{clipsDir, photosDir, torrentsDir} {
		must(f.t, os.Mkdir(f.desk.Path(dir), 0o755))
	}
	f.Run("quota", "set", "/"+clipsDir, "--size", fmt.Sprint(clipsQuota))
	must(f.t, f.create(f.server, imageName, p.image.data))
	for range clipsQuota / clipBytes {
		must(f.t, p.recorder.record())
	}
	p.photos.fill()
	return p
}

func (p *programs) jobs() []func(day int) error {
	return []func(int) error{p.recorder.work, p.photos.work, p.torrent.work, p.image.work, p.uploader.work}
}

const (
	clipBytes  = 2_000_000
	clipsQuota = 24 * mib
)

// recorder is a camera's recorder. Before each clip, it removes the oldest ones until df shows room in its quota.
type recorder struct {
	*files
	random *rand.Rand
	clips  int
}

func (r *recorder) work(int) error {
	if err := r.record(); err != nil {
		return err
	}
	return r.record()
}

func (r *recorder) record() error {
	if err := r.makeRoom(); err != nil {
		return err
	}
	r.clips++
	return r.create(r.server, fmt.Sprintf("%s/%06d.mp4", clipsDir, r.clips), noise(r.random, clipBytes))
}

// makeRoom removes at most one clip more than the quota calls for. If df shows no room then, the cluster must be full.
func (r *recorder) makeRoom() error {
	const wanted = clipBytes + 512*kib
	for {
		inCluster, err := diskspace.Free(r.server.Dir)
		if err != nil {
			return err
		}
		inQuota, err := diskspace.Free(r.server.Path(clipsDir))
		if err != nil || inQuota >= wanted {
			return err
		}
		names, used := r.list(clipsDir)
		if used+wanted+clipBytes > clipsQuota {
			if err := r.remove(r.server, names[0]); err != nil {
				return err
			}
			continue
		}
		afterwards, err := diskspace.Free(r.server.Dir)
		if err == nil && min(inCluster, afterwards) > r.slack() {
			return fmt.Errorf("the clips take %d of their quota of %d bytes, but df shows only %d", used, clipsQuota, inQuota)
		}
		return err
	}
}

// livePercent is the part of the empty cluster's room that the files take after a clean-up, without snapshots.
const livePercent = 87

// photos is an archive that only grows, until the operator is told to remove files.
type photos struct {
	*files
	random *rand.Rand
	count  int
}

func (p *photos) work(day int) error {
	if p.eventOf(day) != hugeImport {
		return p.add()
	}
	for p.surplus() < p.empty.Size/2 {
		if err := p.add(); err != nil {
			return err
		}
	}
	return errors.New("the cluster has taken far more than its size without an ENOSPC")
}

// add imports a photo, with a preview that just goes to the pool or a sidecar that stays in the store.
func (p *photos) add() error {
	p.count++
	name := fmt.Sprintf("%s/%06d", photosDir, p.count)
	if err := p.create(p.desk, name+".raw", noise(p.random, mib+p.random.IntN(2*mib))); err != nil {
		return err
	}
	if p.count%2 == 0 {
		return p.create(p.desk, name+".jpg", noise(p.random, 70*kib+p.random.IntN(330*kib)))
	}
	return p.create(p.desk, name+".xmp", noise(p.random, p.random.IntN(12*kib)))
}

// fill adds photos up to livePercent.
func (p *photos) fill() {
	for p.surplus() < 0 {
		must(p.t, p.add())
	}
}

// surplus returns by how many bytes all files together exceed livePercent.
func (p *photos) surplus() int64 {
	_, used := p.list("")
	return used - p.empty.Avail*livePercent/100
}

// cleanUp removes the oldest photos down to livePercent, and reports whether there were any to remove.
func (p *photos) cleanUp() (removed bool) {
	names, _ := p.list(photosDir)
	for ; p.surplus() > 0; names = names[1:] {
		must(p.t, p.remove(p.desk, names[0]))
		removed = true
	}
	return removed
}

const (
	imageBytes       = 16 * mib
	imageWritesDaily = 24
)

// image is the disk of a virtual machine.
type image struct {
	*files
	random *rand.Rand
	data   []byte
}

func (i *image) work(int) error {
	defer i.expect(imageName, i.data)
	return i.edit(i.server, imageName, func(file *os.File) error {
		for range imageWritesDaily {
			data := noise(i.random, 4*kib<<i.random.IntN(3))
			offset := i.random.IntN(imageBytes/len(data)) * len(data)
			written, err := i.writeAt(i.server, file, data, offset)
			copy(i.data[offset:], data[:written])
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// uploader sends a small and a large document through the share each day. They replace those of a week ago.
type uploader struct {
	*files
	random *rand.Rand
}

func (u *uploader) work(day int) error {
	for i, bytesMax := range []int{40 * kib, 800 * kib} {
		name := fmt.Sprintf("%d-%d.pdf", day%7, i)
		data := noise(u.random, u.random.IntN(bytesMax))
		if err := u.demand(u.desk, int64(len(data)), func() error { return u.put(name, data) }); err != nil {
			return err
		}
		u.expect(path.Join(uploadsDir, name), data)
	}
	return nil
}

func (u *uploader) put(name string, data []byte) error {
	request, err := http.NewRequest(http.MethodPut, "http://"+u.share.Address+"/"+name, bytes.NewReader(data))
	if err != nil {
		return err
	}
	request.SetBasicAuth(shareUser, sharePassword)
	reply, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	switch reply.StatusCode {
	case http.StatusCreated, http.StatusNoContent:
		return nil
	case http.StatusInsufficientStorage:
		return fmt.Errorf("PUT %s: %w", name, unix.ENOSPC)
	}
	text, _ := io.ReadAll(reply.Body) // the status is the error
	return fmt.Errorf("PUT %s: %s: %s", name, reply.Status, text)
}
