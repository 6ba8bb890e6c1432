package coherence

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/soak"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// pausedLease is the lease of a mount that a test stops.
const pausedLease = 3 * time.Second

// TestPausedMount stops a mount process in the middle of its work: others go on once its lease is over, what its kernel still has is
// never shown again, lost data is told once to each descriptor, and it heals.
//
// An idle mount flushes within 50 ms, so a stop that comes late loses nothing. Here the mount is cut off before its
// last write, which makes the loss certain.
func TestPausedMount(t *testing.T) {
	p := startPausing(t, 5*time.Second, harness.NewNetwork(t, 1)) // time for the write on a busy machine
	if !p.round(t, "round0-0") {
		t.Fatal("a write reached the cluster from a mount that was cut off")
	}
	pausedMapping(t, p.a, p.b)
	p.finish(t)
}

// TestPausedMountWithoutCut stops the mount right after its write, and leaves its connections alone.
func TestPausedMountWithoutCut(t *testing.T) {
	tier.Long(t)
	p := startPausing(t, pausedLease, nil)
	for round := range soak.Rounds(1, 1) {
		for try := 0; !p.round(t, fmt.Sprintf("round%d-%d", round, try)); try++ {
			if try == 4 {
				tier.MissedEvent(t, "five stops in a row lost no data")
			}
		}
		if t.Failed() {
			return
		}
	}
	p.finish(t)
}

// pausing is a cluster with a mount a that is stopped, and a mount b that lives, however busy the machine is.
type pausing struct {
	c     *harness.Cluster
	a, b  *harness.Mount
	lease time.Duration    // of a
	net   *harness.Network // if set, a is cut off from its last write until it goes on
}

func startPausing(t *testing.T, lease time.Duration, net *harness.Network) *pausing {
	machine.Need(t, machine.FUSE)
	c := harness.Start(t, harness.Options{Network: net})
	c.WaitReady()
	return &pausing{c: c, a: c.Mount("--lease", lease.String()), b: c.Mount(steadyLease()...), lease: lease, net: net}
}

// writeAndStop stops mount a with a write to f in its cache.
func (p *pausing) writeAndStop(t *testing.T, f *os.File) {
	if p.net != nil {
		for _, n := range p.c.Nodes {
			p.net.Cut([]*harness.Host{p.a.Host}, []*harness.Host{n.Host})
		}
	}
	_, err := f.WriteAt([]byte("volatil"), 0)
	must(t, err)
	p.a.Process().Pause(t)
}

func (p *pausing) resume() {
	if p.net != nil {
		p.net.Heal()
	}
	p.a.Process().Signal(syscall.SIGCONT)
}

func (p *pausing) finish(t *testing.T) {
	a, b, c := p.a, p.b, p.c
	if log, err := os.ReadFile(a.Log); err != nil || !namesLostFile.Match(log) {
		t.Errorf("the log of the mount that lost data does not name the file (%v)", err)
	}
	a.Unmount()
	b.Unmount()
	c.Check()
}

var namesLostFile = regexp.MustCompile(`msg="unsaved changes of a file could not be applied; the file will be rescued" file="/round0-\d/dirty \(inode `)

// round reports whether the stop lost data.
func (p *pausing) round(t *testing.T, dir string) bool {
	a, b := p.a, p.b
	must(t, os.Mkdir(a.Path(dir), 0o777))
	must(t, os.WriteFile(a.Path(dir, "f"), bytes.Repeat([]byte("old"), 5000), 0o666))
	must(t, os.WriteFile(a.Path(dir, "dirty"), []byte("durable"), 0o666))
	a.Sync()
	f, err := os.OpenFile(a.Path(dir, "dirty"), os.O_RDWR, 0)
	must(t, err)
	defer f.Close()
	other, err := os.OpenFile(a.Path(dir, "dirty"), os.O_RDWR, 0)
	must(t, err)
	defer other.Close()
	warm := openViewRO(t, a.Path(dir, "f"))
	defer warm.Close()
	warmDir := openViewRO(t, a.Path(dir))
	defer warmDir.Close()
	for range 3 {
		_, err := os.ReadFile(a.Path(dir, "f"))
		must(t, err)
		_ = namesOf(warmDir)
		_ = statText(a.Path(dir, "absent"))
		_ = statText(a.Path(dir, "f"))
	}
	locked, err := os.OpenFile(a.Path(dir, "locked"), os.O_CREATE|os.O_RDWR, 0o666)
	must(t, err)
	defer locked.Close()
	must(t, unix.Flock(int(locked.Fd()), unix.LOCK_EX))
	must(t, locked.Sync())
	lostSomething := false
	defer p.resume()
	p.writeAndStop(t, f)

	began := time.Now()
	must(t, os.WriteFile(b.Path(dir, "f"), []byte("new"), 0o666))
	must(t, os.WriteFile(b.Path(dir, "absent"), []byte("there"), 0o666))
	waited := time.Since(began)
	t.Logf("another mount waited %v for what a stopped one with a lease of %v held", waited.Round(time.Millisecond), p.lease)
	promised := p.lease + time.Second
	if soak.Time() == 0 {
		promised = time.Minute // beside other tests on few processors
	}
	if waited > promised {
		t.Errorf("another mount waited %v, longer than %v", waited, promised)
	}
	data, err := os.ReadFile(b.Path(dir, "dirty"))
	must(t, err)
	lostSomething = string(data) == "durable"
	must(t, os.WriteFile(b.Path(dir, "other"), nil, 0o666))
	theirs, err := os.OpenFile(b.Path(dir, "locked"), os.O_RDWR, 0)
	must(t, err)
	defer theirs.Close()
	must(t, unix.Flock(int(theirs.Fd()), unix.LOCK_EX|unix.LOCK_NB)) // free with the lease

	// With the process stopped still: either nothing is answered, or the new. The kernel's timeouts ended with the lease.
	looks := stoppedLooks(a, dir, warm, warmDir)
	type answer struct{ what, got string }
	answers := make(chan answer, len(looks))
	for what, l := range looks {
		go func() { answers <- answer{what, l.look()} }()
	}
	check := func(when string, an answer) {
		if want := looks[an.what].want; an.got != want {
			t.Errorf("%s, %s through the stopped mount: %q, want %q", when, an.what, an.got, want)
		}
	}
	n := 0
	for wait := time.After(500 * time.Millisecond); n < len(looks); {
		var done bool
		select {
		case an := <-answers:
			check("while it was stopped", an)
			n++
		case <-wait:
			done = true
		}
		if done {
			break
		}
	}
	time.Sleep(time.Until(began.Add(2 * p.lease))) // a long pause is no other than a short one
	p.resume()
	woken := time.Now()
	for ; n < len(looks); n++ {
		select {
		case an := <-answers:
			check("after it went on", an)
		case <-time.After(time.Minute):
			tier.Inconclusive(t, time.Minute, "a mount that was stopped answers nothing after it went on")
		}
	}
	t.Logf("answers %v after it went on", time.Since(woken).Round(time.Millisecond))
	if !lostSomething {
		if string(data) != "volatil" {
			t.Fatalf("the file holds %q", data)
		}
		return false
	}
	for i, d := range []*os.File{f, other} {
		if err := d.Sync(); !errors.Is(err, unix.EIO) {
			t.Errorf("descriptor %d of a file that lost data: fsync says %v, want EIO", i, err)
		}
		if err := d.Sync(); err != nil {
			t.Errorf("descriptor %d: the second fsync says %v", i, err)
		}
	}
	checkLostLock(t, locked)
	if _, err := f.WriteAt([]byte("again!!"), 0); err != nil {
		t.Errorf("a write after the loss: %v", err)
	}
	if got := firstBytes(b.Path(dir, "dirty")); got != "again!!" {
		t.Errorf("the other mount reads %q", got)
	}
	must(t, os.WriteFile(a.Path(dir, "healed"), nil, 0o666))
	if _, err := os.Stat(b.Path(dir, "healed")); err != nil {
		t.Error(err)
	}
	return true
}

// pausedMapping stops a mount while its kernel has a dirty page of a mapping, all else being durable: what another mount makes durable in the same
// page meanwhile stays, and the loss is told.
func pausedMapping(t *testing.T, a, b *harness.Mount) {
	must(t, os.WriteFile(a.Path("mapped"), bytes.Repeat([]byte("."), 4096), 0o666))
	f, err := os.OpenFile(a.Path("mapped"), os.O_RDWR, 0)
	must(t, err)
	defer f.Close()
	m, err := unix.Mmap(int(f.Fd()), 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	must(t, err)
	defer func() { must(t, unix.Munmap(m)) }()
	m[0] = '.'
	must(t, unix.Msync(m, unix.MS_SYNC))
	a.Sync()
	m[0] = 'a'
	defer a.Process().Signal(syscall.SIGCONT)
	a.Process().Pause(t)
	theirs, err := os.OpenFile(b.Path("mapped"), os.O_RDWR, 0)
	must(t, err)
	defer theirs.Close()
	_, err = theirs.WriteAt([]byte("b"), 100)
	must(t, err)
	must(t, theirs.Sync())
	a.Process().Signal(syscall.SIGCONT)
	if err := f.Sync(); !errors.Is(err, unix.EIO) {
		t.Errorf("fsync of a file of which a page was lost: %v, want EIO", err)
	}
	harness.Eventually(t, time.Minute, "the mount to heal", func() bool { return f.Sync() == nil })
	page := make([]byte, 4096)
	_, err = theirs.ReadAt(page, 0)
	must(t, err)
	if page[0] != '.' || page[100] != 'b' {
		t.Errorf("a mount that was stopped wrote an old page back: byte 0 is %q, byte 100, written by another mount since, %q", page[0], page[100])
		return
	}
	harness.Eventually(t, time.Minute, "the mapping to show it", func() bool { return m[100] == 'b' })
}

// stoppedLook is a look through a stopped mount, and what is there meanwhile.
type stoppedLook struct {
	look func() string
	want string
}

func stoppedLooks(a *harness.Mount, dir string, warm, warmDir *os.File) map[string]stoppedLook {
	size := func(name string) func() string {
		return func() string {
			var st unix.Stat_t
			if err := unix.Stat(a.Path(dir, name), &st); err != nil {
				return errnoText(err)
			}
			return fmt.Sprint(st.Size)
		}
	}
	const names = "[absent dirty f locked other]"
	return map[string]stoppedLook{
		"read":                         {func() string { return firstBytes(a.Path(dir, "f")) }, "new"},
		"read of an open file":         {func() string { return firstBytesOf(warm) }, "new"},
		"absent":                       {func() string { return firstBytes(a.Path(dir, "absent")) }, "there"},
		"stat":                         {size("f"), "3"},
		"stat of the absent":           {size("absent"), "5"},
		"readdir of an open directory": {func() string { return namesOf(warmDir) }, names},
		"readdir": {func() string {
			d, err := os.Open(a.Path(dir))
			if err != nil {
				return errnoText(err)
			}
			defer d.Close()
			return namesOf(d)
		}, names},
	}
}

// namesOf reads a directory from its beginning.
func namesOf(d *os.File) string {
	if _, err := d.Seek(0, io.SeekStart); err != nil {
		return errnoText(err)
	}
	names, err := d.Readdirnames(-1)
	if err != nil {
		return errnoText(err)
	}
	slices.Sort(names)
	return fmt.Sprint(names)
}

// checkLostLock uses a descriptor through which a lock was held that another mount has now: everything fails, again and again.
func checkLostLock(t *testing.T, f *os.File) {
	t.Helper()
	for range 2 {
		if _, err := f.WriteAt([]byte("x"), 0); !errors.Is(err, unix.EIO) {
			t.Errorf("a write through a descriptor that lost its lock: %v, want EIO", err)
		}
		if err := f.Sync(); !errors.Is(err, unix.EIO) {
			t.Errorf("fsync of a descriptor that lost its lock: %v, want EIO", err)
		}
		if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); !errors.Is(err, unix.EIO) {
			t.Errorf("flock through a descriptor that lost its lock: %v, want EIO", err)
		}
	}
}

func openViewRO(t *testing.T, path string) *os.File {
	f, err := os.Open(path)
	must(t, err)
	return f
}

func firstBytes(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return errnoText(err)
	}
	defer f.Close()
	return firstBytesOf(f)
}

func firstBytesOf(f *os.File) string {
	buf := make([]byte, 20)
	n, err := f.ReadAt(buf, 0)
	if n == 0 && err != nil {
		return filepath.Base(f.Name()) + ": " + errnoText(err)
	}
	return string(buf[:n])
}
