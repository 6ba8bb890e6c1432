package away

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"dfs/tests/harness"
)

const (
	photoCount = 30
	// photosBeforeGap are moved while the link works. They give the laptop the folder's lock.
	photosBeforeGap = 3
)

// photos are moved from a camera's card into a folder of the laptop's mount. The later ones are large enough for the pool.
type photos struct {
	*site
	card, folder string
	names        []string
	hashes       map[string]string // by name

	mv     *exec.Cmd
	output bytes.Buffer
}

// newPhotos fills a card, and moves its first photos.
func (s *site) newPhotos(folder string) *photos {
	p := &photos{site: s, card: s.t.TempDir(), folder: folder, hashes: map[string]string{}}
	for i := range photoCount {
		name := fmt.Sprintf("IMG_%04d.jpg", i)
		p.names = append(p.names, name)
		p.hashes[name] = harness.WriteRandom(s.t, filepath.Join(p.card, name), folder+name, 1, int64(20_000+3000*i*i))
	}
	must(s.t, os.Mkdir(s.laptop.Path(folder), 0o755))
	must(s.t, p.command(p.names[:photosBeforeGap]).Run())
	must(s.t, harness.SyncPath(s.laptop.Path(folder)))
	return p
}

func (p *photos) command(names []string) *exec.Cmd {
	mv := exec.Command("mv", slices.Concat(names, []string{p.laptop.Path(p.folder)})...)
	mv.Dir = p.card
	return mv
}

// startMove starts mv for the other photos.
func (p *photos) startMove() {
	p.mv = p.command(p.names[photosBeforeGap:])
	p.mv.Stderr = &p.output
	must(p.t, p.mv.Start())
}

// awaitRisk waits until mv has deleted a source. In a gap, the laptop's memory then has the only copy.
func (p *photos) awaitRisk() {
	p.t.Helper()
	harness.Eventually(p.t, patience, "mv to delete a source", func() bool { return !p.isOnCard(p.names[photosBeforeGap]) })
}

func (p *photos) isOnCard(name string) bool {
	_, err := os.Stat(filepath.Join(p.card, name))
	return err == nil
}

func (p *photos) checkAllInPlace() {
	p.t.Helper()
	if err := p.mv.Wait(); err != nil {
		p.t.Fatalf("mv: %v\n%s", err, &p.output)
	}
	must(p.t, harness.SyncPath(p.laptop.Path(p.folder)))
	harness.SameTree(p.t, "the photos", p.hashes, harness.Hashes(p.t, p.desktop.Path(p.folder)))
}

// checkNoneLost expects each photo that has left the card in its place, or in the rescue folder. mv may fail for the
// photo that it had open at the fence.
func (p *photos) checkNoneLost() {
	p.t.Helper()
	err := p.mv.Wait()
	moved := slices.DeleteFunc(slices.Clone(p.names), p.isOnCard)
	if len(moved) < photoCount-1 {
		p.t.Fatalf("mv has moved only %d photos: %v\n%s", len(moved), err, &p.output)
	}
	rescued := p.checkKept(moved)
	p.t.Logf("%d photos were moved, and %d of them rescued. mv: %v %s", len(moved), rescued, err, &p.output)
}

// checkKept expects each of these photos in its place or in the rescue folder, and at least one in that folder.
func (p *photos) checkKept(moved []string) (rescued int) {
	p.t.Helper()
	for _, name := range moved {
		path := filepath.Join(p.folder, name)
		isWhole := func(file string) bool {
			hash, err := harness.HashFile(file)
			return err == nil && hash == p.hashes[name]
		}
		if !isWhole(p.desktop.Path(path)) {
			harness.Eventually(p.t, patience, "the rescue of "+path, func() bool {
				return slices.ContainsFunc(p.rescued("0", path), isWhole)
			})
			rescued++
		}
	}
	if rescued == 0 {
		p.t.Fatal("the fence has caught no photo")
	}
	return rescued
}
