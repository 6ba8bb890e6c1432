package fs

import "testing"

func TestDirectoriesOutlastFilesInTheCache(t *testing.T) {
	const cached = 64
	w := newWorld(t, 1<<20)
	files := coldFiles(w, 3*cached, cached)
	m := w.mount(Options{CacheInodes: cached})
	for _, f := range files {
		m.lookup(f.dir, f.name)
	}
	before, _, _ := w.disk.Counts()
	h, err := m.OpenDir(ctx, root, files[0].dir)
	m.must(err)
	m.must(m.ReleaseDir(ctx, h))
	if blocks, _, _ := w.disk.Counts(); blocks != before {
		t.Errorf("opening a recently used directory read %d blocks", blocks-before)
	}
	m.lookup(files[0].dir, files[0].name)
	if blocks, _, _ := w.disk.Counts(); blocks == before {
		t.Error("a file of the same age is still cached")
	}
}
