package sim

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"sync"
	"syscall"
	"time"

	"dfs/fileserver"
	"dfs/fs"
	"dfs/internal/base/errors"
)

// folder is a directory in which one full mount saves documents, and other mounts meddle (rival_test.go).
// promise_test.go checks what becomes of the documents.
type folder struct {
	w        *world
	m        *mount
	name     string
	bytesMax int // of a new document

	mu       sync.Mutex // also guards the documents' fields
	docs     []*document
	removals []removal
}

// document is one version of a file.
type document struct {
	paths   []string // below the root; two if the outcome of its rename is unknown
	content []byte

	life       int           // of the mount that saved it
	closed     time.Duration // 0 unless all its calls have succeeded
	isDue      bool          // its process has lived until the document had to be durable or rescued
	isReplaced bool          // its writer has begun another version
}

// client is a mount's process, as its programs use it.
type client struct {
	*fileserver.FileServer
	process context.Context
	life    int
}

// client waits while the mount is paused. It reports false if no process runs.
func (m *mount) client() (client, bool) {
	m.runs()
	s, life, process := m.now()
	return client{s, process, life}, s != nil
}

func (c client) lookup(dir fs.Ino, name string) (fs.Ino, error) {
	e, err := c.Lookup(c.process, nobody, dir, name)
	return e.Attr.Ino, err
}

// directory returns a directory, which it makes if need be.
func (c client) directory(dir fs.Ino, name string) (fs.Ino, error) {
	ino, err := c.lookup(dir, name)
	if !errors.Is(err, errors.KindNotExist) {
		return ino, err
	}
	e, err := c.Mkdir(c.process, nobody, dir, name, 0o755)
	return e.Attr.Ino, err
}

// writeFile creates or opens a file, writes at its start, and closes it without an fsync.
func (c client) writeFile(dir fs.Ino, name string, flags uint32, data []byte) error {
	_, h, _, err := c.Create(c.process, kernel, dir, name, 0o644, rdwr|flags)
	if err != nil {
		return err
	}
	return c.writeAndClose(h, data, 0)
}

func (c client) writeAndClose(h fs.Handle, data []byte, off int) (err error) {
	for request := range slices.Chunk(data, requestBytes) {
		if _, err = c.Write(c.process, h, request, uint64(off), fs.WriteOptions{}); err != nil {
			break
		}
		off += len(request)
	}
	return cmp.Or(err, c.Flush(c.process, h, 1), c.Release(c.process, h))
}

func (c client) readFile(dir fs.Ino, name string) (content []byte, err error) {
	ino, err := c.lookup(dir, name)
	if err != nil {
		return nil, err
	}
	h, _, err := c.Open(c.process, nobody, ino, syscall.O_RDONLY)
	if err != nil {
		return nil, err
	}
	content, err = c.readAll(h)
	return content, cmp.Or(err, c.Release(c.process, h))
}

func (c client) readAll(h fs.Handle) (content []byte, err error) {
	buffer := make([]byte, 32<<10)
	for n := len(buffer); n == len(buffer) && err == nil; {
		n, err = c.Read(c.process, h, buffer, uint64(len(content)), fs.ReadOptions{})
		content = append(content, buffer[:n]...)
	}
	return content, err
}

// makeDurable succeeds if all earlier changes are durable or rescued.
func (c client) makeDurable() error {
	if err := c.SyncAll(c.process); err != nil {
		return err
	}
	if state := c.RescueState(); state.Waiting.Count > 0 {
		return fmt.Errorf("the rescue is not over: %+v", state)
	}
	return nil
}

// contentUnit divides the length of all contents.
const contentUnit = 16

// newContent returns up to bytesMax bytes that no other file has, at no offset.
func (w *world) newContent(rng *rand.Rand, bytesMax int) []byte {
	source := streamFile{ino: fs.Ino(w.number())}
	return source.content(0, contentUnit*(1+rng.IntN(bytesMax/contentUnit)))
}

const (
	inlineBytes = 1 << 10
	smallBytes  = 12 << 10
)

// save saves one document, in one of the ways that programs have.
func (f *folder) save(c client, rng *rand.Rand) error {
	dir, err := c.directory(fs.RootIno, f.name)
	if err != nil {
		return err
	}
	d := &document{life: c.life, content: f.w.newContent(rng, pick(rng, []int{inlineBytes, smallBytes, f.bytesMax}))}
	name := fmt.Sprint("file", f.w.number())
	switch way := rng.IntN(7); way {
	case 0, 1:
		err = f.create(c, d, dir, f.name, name)
	case 2:
		err = f.createInSubfolder(c, d, dir, name)
	case 3:
		err = f.replace(c, d, dir, cmp.Or(f.takeDue(rng), name))
	case 4:
		err = f.create(c, d, dir, f.name, cmp.Or(f.takeDue(rng), name))
	default:
		d.content = f.w.newContent(rng, smallBytes)
		err = f.extend(c, d, dir, cmp.Or(f.takeDue(rng), name))
	}
	if err == nil {
		f.noteClosed(d)
	}
	return err
}

// takeDue returns the name of a document that gets a new version, or "".
func (f *folder) takeDue(rng *rand.Rand) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	due := slices.DeleteFunc(slices.Clone(f.docs), func(d *document) bool {
		return !d.isDue || d.isReplaced || f.nameOf(d) == ""
	})
	if len(due) == 0 {
		return ""
	}
	d := pick(rng, due)
	d.isReplaced = true
	return f.nameOf(d)
}

// nameOf returns "" unless the document is known to have a name in the folder itself.
func (f *folder) nameOf(d *document) string {
	dir, name := path.Split(d.paths[0])
	if len(d.paths) > 1 || dir != f.name+"/" {
		return ""
	}
	return name
}

func (f *folder) setPaths(d *document, paths ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if d.paths == nil {
		f.docs = append(f.docs, d)
	}
	d.paths = paths
}

func (f *folder) noteClosed(d *document) {
	f.mu.Lock()
	defer f.mu.Unlock()
	d.closed = f.w.since()
	f.w.note("%s has closed %s, with %d bytes", f.m.name, d.paths, len(d.content))
}

// create writes a new file, or overwrites one in place.
func (f *folder) create(c client, d *document, dir fs.Ino, dirPath, name string) error {
	f.setPaths(d, path.Join(dirPath, name))
	return c.writeFile(dir, name, syscall.O_TRUNC, d.content)
}

func (f *folder) createInSubfolder(c client, d *document, dir fs.Ino, name string) error {
	subName := fmt.Sprint("sub", f.w.number())
	sub, err := c.directory(dir, subName)
	if err != nil {
		return err
	}
	return f.create(c, d, sub, path.Join(f.name, subName), name)
}

// replace writes a temporary file, and renames it. The promise holds from the close on, even if the rename fails.
func (f *folder) replace(c client, d *document, dir fs.Ino, name string) error {
	temporary := fmt.Sprint("temporary", f.w.number())
	if err := f.create(c, d, dir, f.name, temporary); err != nil {
		return err
	}
	f.setPaths(d, path.Join(f.name, temporary), path.Join(f.name, name))
	f.noteClosed(d)
	if err := c.Rename(c.process, nobody, dir, temporary, dir, name, 0); err != nil {
		f.noteClosed(d)
		return err
	}
	f.setPaths(d, path.Join(f.name, name))
	return nil
}

// extend appends to a file, so that a rescue needs the durable part. It reads and writes through one descriptor,
// because a rival may rename the file in between.
func (f *folder) extend(c client, d *document, dir fs.Ino, name string) error {
	_, h, _, err := c.Create(c.process, kernel, dir, name, 0o644, rdwr)
	if err != nil {
		return err
	}
	before, err := c.readAll(h)
	if err != nil {
		return cmp.Or(err, c.Release(c.process, h))
	}
	d.content = slices.Concat(before, d.content)
	f.setPaths(d, path.Join(f.name, name))
	return c.writeAndClose(h, d.content[len(before):], len(before))
}

// settle makes the closed documents of c's process due. From then on, a crash excuses no loss.
func (f *folder) settle(c client) error {
	began := f.w.since()
	if err := c.makeDurable(); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, d := range f.docs {
		if d.life == c.life && d.closed != 0 && d.closed <= began && c.process.Err() == nil {
			d.isDue = true
		}
	}
	return nil
}

// repeat calls step on m, with pauses of up to pause, until end is closed.
func (m *mount) repeat(rng *rand.Rand, pause time.Duration, end <-chan struct{}, step func(client, *rand.Rand) error) {
	for {
		select {
		case <-end:
			return
		case <-time.After(time.Duration(1 + rng.Int64N(int64(pause)))):
		}
		if c, isRunning := m.client(); isRunning {
			if err := step(c, rng); err != nil {
				m.w.note("%s: %v", m.name, err)
				m.w.refused(err)
			}
		}
	}
}

// saveDocuments gives each full mount a folder and a rival, and works in them until end is closed.
func (w *world) saveDocuments(tasks *sync.WaitGroup, end <-chan struct{}) (folders []*folder) {
	for i, m := range w.mounts {
		if !m.mayBeAbsent {
			continue
		}
		f := &folder{w: w, m: m, name: "documents-" + m.name, bytesMax: smallBytes}
		folders = append(folders, f)
		saveOrSettle := func(c client, rng *rand.Rand) error {
			if rng.IntN(5) == 0 {
				return f.settle(c)
			}
			return f.save(c, rng)
		}
		meddle := func(c client, rng *rand.Rand) error { return f.meddle(c, rng, pick(rng, meddlings)) }
		rival := w.mounts[(i+1)%len(w.mounts)]
		tasks.Go(func() { m.repeat(rand.New(rand.NewPCG(w.seed, uint64(4000+i))), time.Second, end, saveOrSettle) })
		tasks.Go(func() { rival.repeat(rand.New(rand.NewPCG(w.seed, uint64(4100+i))), 15*time.Second, end, meddle) })
	}
	return folders
}
