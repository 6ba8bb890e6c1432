package links

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/hop"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// slowCase is a story of one mount behind a slow link.
type slowCase struct {
	link  hop.Shape
	thin  bool
	ssh   bool          // the mount reaches the nodes through ssh -L
	lease time.Duration // 0 is the default
	bytes int           // of farMount.data
	run   func(farMount)
}

// farMount has a folder of its own, in which the file "old" has data.
type farMount struct {
	*harness.Mount
	t         *testing.T
	cluster   *testcluster.Cluster
	link      hop.Link
	far, near string // the folder, through this mount and through one with a good link
	data      []byte
}

func kbits(rate int64) hop.Shape { return hop.Shape{BitsPerSecond: rate * 1000} }

var lostLease = regexp.MustCompile(`.*(the lease has expired|the session with the cluster was ended).*`)

// runSlowCases runs all cases at once on one cluster, because they only wait for their links.
func runSlowCases(t *testing.T, cases map[string]slowCase) {
	c := testcluster.Start(t, testcluster.Options{Hosts: true, Mounts: 1})
	defer c.Network.Heal()
	mounts := map[string]farMount{}
	for name, story := range cases {
		m := farMount{cluster: c, link: hop.Both(story.link), near: c.Mounts[0].Path(name), data: make([]byte, story.bytes)}
		_, _ = rand.NewChaCha8([32]byte{byte(len(mounts))}).Read(m.data)
		must(t, os.Mkdir(m.near, 0o777))
		must(t, os.Chmod(m.near, 0o777))
		must(t, os.WriteFile(m.near+"/old", m.data, 0o644))
		var flags []string
		if story.thin {
			flags = []string{"--via", c.Addresses()}
		}
		if story.lease > 0 {
			flags = append(flags, "--lease", story.lease.String())
		}
		m.Mount = c.Mount(flags...)
		if story.ssh {
			remountThroughSSH(t, c, m.Mount)
		}
		m.far = m.Path(name)
		must(t, m.Host.SetLink(m.link))
		mounts[name] = m
	}
	c.Mounts[0].Sync()
	c.CheckNoErrorLogged()
	var running sync.WaitGroup
	for name, m := range mounts {
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				m.t = t
				cases[name].run(m)
				if line := lostLease.Find(expect.Value(os.ReadFile(m.Log))); line != nil {
					t.Errorf("the mount has logged: %s", line)
				}
			})
		})
	}
	running.Wait()
}

func (m farMount) wantData(path string) {
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, m.data) {
		m.t.Errorf("%s has %d of %d bytes, or others: %v", path, len(got), len(m.data), err)
	}
}

// copyIn copies data and some notes with cp, and compares them through the near mount.
func (m farMount) copyIn(notes int, noteBytes int64) {
	source := m.t.TempDir()
	must(m.t, os.WriteFile(source+"/large", m.data, 0o644))
	for i := range notes {
		name := fmt.Sprint("note", i)
		harness.WriteRandom(m.t, filepath.Join(source, name), name, 1, noteBytes)
	}
	testcluster.RunProgram(m.t, "cp", "-r", source, m.far+"/copy")
	must(m.t, harness.SyncPath(m.Dir))
	harness.SameTree(m.t, "the copy", harness.Hashes(m.t, source), harness.Hashes(m.t, m.near+"/copy"))
}

// upload writes data in the largest calls.
func (m farMount) upload() {
	must(m.t, os.WriteFile(m.far+"/new", m.data, 0o644))
	must(m.t, harness.SyncPath(m.far+"/new"))
	m.wantData(m.near + "/new")
}

func (m farMount) download() { m.wantData(m.far + "/old") }

func (m farMount) bothWays() {
	var reading sync.WaitGroup
	defer reading.Wait()
	reading.Go(m.download)
	m.upload()
}

// crossesOnce runs a transfer of data, and checks the bytes in its direction.
func crossesOnce(transfer func(farMount)) func(farMount) {
	return func(m farMount) {
		before := m.Host.Traffic()
		transfer(m)
		crossed := m.Host.Traffic().Since(before)
		ratio := float64(max(crossed.Up, crossed.Down)) / float64(len(m.data))
		m.t.Logf("%.2f times the data has crossed the link", ratio)
		if ratio < 1 || ratio > 1.25 {
			m.t.Error("it should cross little more than once")
		}
	}
}

func TestCopyOverASlowLink(t *testing.T) {
	runSlowCases(t, map[string]slowCase{
		"a large file": {link: kbits(2000), bytes: 4 << 20, run: func(m farMount) { m.copyIn(20, 100) }},
		"small files":  {link: kbits(1000), run: func(m farMount) { m.copyIn(60, 30<<10) }},
	})
}

func TestNothingCrossesASlowLinkTwice(t *testing.T) {
	tier.Long(t)
	runSlowCases(t, map[string]slowCase{
		"up at 8 Mbit":   {link: kbits(8000), bytes: 4 << 20, run: crossesOnce(farMount.upload)},
		"up at 4 Mbit":   {link: kbits(4000), bytes: 4 << 20, run: crossesOnce(farMount.upload)},
		"down at 2 Mbit": {link: kbits(2000), bytes: 4 << 20, run: crossesOnce(farMount.download)},
		"thin up":        {link: kbits(2000), thin: true, bytes: 4 << 20, run: crossesOnce(farMount.upload)},
		"dfs cp":         {link: kbits(1000), thin: true, bytes: 4 << 20, run: crossesOnce(farMount.copyByCommand)},
		"small files":    {link: kbits(2000), bytes: 3 << 20, run: farMount.readSmallFiles},
		"after a fast link": {link: kbits(2000), bytes: 6 << 20, run: func(m farMount) {
			must(m.t, m.Host.SetLink(hop.Link{}))
			harness.WriteRandom(m.t, m.far+"/fast", "fast", 1, 32<<20)
			must(m.t, m.Host.SetLink(m.link))
			crossesOnce(farMount.upload)(m)
		}},
	})
}

// readSmallFiles reads files that the mount prefetches in batches.
func (m farMount) readSmallFiles() {
	const fileBytes = 60 << 10
	must(m.t, os.Mkdir(m.near+"/small", 0o755))
	for i, part := range slices.Collect(slices.Chunk(m.data, fileBytes)) {
		must(m.t, os.WriteFile(fmt.Sprintf("%s/small/%03d", m.near, i), part, 0o644))
	}
	want := harness.Hashes(m.t, m.near+"/small")
	crossesOnce(func(farMount) { harness.SameTree(m.t, "the files", want, harness.Hashes(m.t, m.far+"/small")) })(m)
}

func (m farMount) runDFS(args ...string) {
	if _, stderr, code, err := m.Host.Run(3*time.Minute, nil, harness.Binary(m.t), args...); code != 0 || err != nil {
		m.t.Fatalf("dfs %q: exit code %d, %v\n%s", args, code, err, stderr)
	}
}

func (m farMount) copyByCommand() {
	source := filepath.Join(m.t.TempDir(), "new")
	must(m.t, os.WriteFile(source, m.data, 0o644))
	m.runDFS("cp", "--config", m.cluster.Config, source, "dfs:/"+filepath.Base(m.far)+"/new")
	m.wantData(m.near + "/new")
}

func TestTheSlowestLinks(t *testing.T) {
	tier.Long(t)
	bloated := hop.Shape{BitsPerSecond: 1e6, Queue: 2 * time.Second}
	lossy := hop.Shape{Delay: 25 * time.Millisecond, Loss: 0.02}
	runSlowCases(t, map[string]slowCase{
		"full":             {link: kbits(256), bytes: 1 << 20, run: farMount.bothWays},
		"thin":             {link: kbits(256), thin: true, bytes: 1 << 20, run: farMount.bothWays},
		"a long queue":     {link: bloated, bytes: 3 << 20, run: farMount.bothWays},
		"a lossy link":     {link: lossy, bytes: 4 << 20, run: farMount.bothWays},
		"thin, lossy link": {link: lossy, thin: true, bytes: 4 << 20, run: farMount.bothWays},
		// The flush takes longer than the 30 s that a revoke has on an idle link.
		"a rival": {link: kbits(200), bytes: 1 << 20, run: func(m farMount) {
			must(m.t, os.WriteFile(m.far+"/new", m.data, 0o644))
			m.wantData(m.near + "/new")
		}},
		"an unmount": {link: kbits(256), bytes: 512 << 10, run: func(m farMount) {
			must(m.t, os.WriteFile(m.far+"/new", m.data, 0o644))
			m.runDFS("umount", "--wait", "5s", m.Dir)
			m.wantData(m.near + "/new")
		}},
		"a satellite": {link: hop.Shape{Delay: 350 * time.Millisecond}, bytes: 256 << 10, run: func(m farMount) {
			m.Unmount()
			m.Start()
			m.bothWays()
		}},
	})
}
