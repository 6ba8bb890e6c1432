package main

import (
	"cmp"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// What the measurements of backup repositories share. Repositories are encrypted, as restic's are. Clusters have one
// node: more replicas on this machine would only take its processors from the programs that are compared.

const filesPerDir = 100

// source is a cluster with a mount.
type source struct {
	*farm
	root string
}

// startSource must be followed by stop, whatever it returns.
func startSource(c config, name string) (source, error) {
	s := source{farm: &farm{c: c, dir: filepath.Join(c.dir, name), host: "127.0.0.1"}}
	if err := cmp.Or(os.MkdirAll(s.dir, 0o755), s.chooseAddresses()); err != nil {
		return s, err
	}
	s.addrs = s.addrs[:1]
	if err := s.startFounders(); err != nil {
		return s, err
	}
	m, err := s.mount()
	s.root = m.dir
	return s, err
}

func withSource(c config, name string, use func(source) error) error {
	s, err := startSource(c, name)
	if err == nil {
		err = use(s)
	}
	return cmp.Or(err, s.stop())
}

// write gives the numbered files new contents that neither compress nor repeat.
func (s source) write(numbers []int, size int) error {
	return s.writeSized(numbers, func(int) int { return size })
}

func (s source) writeSized(numbers []int, sizeOf func(number int) int) error {
	var seed [32]byte
	_, _ = rand.Read(seed[:]) // never fails
	var data []byte
	random, made := mathrand.NewChaCha8(seed), ""
	for _, i := range slices.Sorted(slices.Values(numbers)) {
		dir := filepath.Join(s.root, fmt.Sprint(i/filesPerDir/filesPerDir), fmt.Sprint(i/filesPerDir))
		if dir != made {
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return err
			}
		}
		made = dir
		data = slices.Grow(data[:0], sizeOf(i))[:sizeOf(i)]
		_, _ = random.Read(data)
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), data, 0o644); err != nil {
			return err
		}
	}
	return execute("sync", s.root)
}

func (s source) fill(files, size int) error { return s.write(mathrand.Perm(files), size) }

// repository is a dfs repository with its private key.
type repository struct{ target, key string }

func (s source) initRepository(target string) (repository, error) {
	r := repository{target, filepath.Join(s.dir, rand.Text())}
	if err := os.Setenv("XDG_STATE_HOME", s.c.dir); err != nil { // for the mark of dfs backup init
		return r, err
	}
	recipient, err := exec.Command(s.c.dfs, "backup", "keygen", r.key).Output()
	if err != nil {
		return r, err
	}
	return r, execute(s.c.dfs, "backup", "init", "--recipient", strings.TrimSpace(string(recipient)), target)
}

// restore restores the newest backup into a new cluster.
func (r repository) restore(c config) (t transfer, err error) {
	err = withSource(c, "restore", func(s source) (err error) {
		if err = s.unmount(s.mounts[0]); err == nil {
			t, err = s.transfer("restore", "--identity", r.key, r.target)
		}
		return err
	})
	return t, err
}

func (r repository) prune(c config, keep int) (transfer, error) {
	return watchCommand(exec.Command(c.dfs, "backup", "prune", "--keep", fmt.Sprint(keep), r.target))
}

// restic is the arguments that select a restic repository.
type restic []string

func (s source) initRestic(target string, options ...string) (restic, error) {
	r := append(restic{"--quiet", "--repo", target, "--cache-dir", s.dir + "/cache"}, options...)
	if _, err := r.run("init"); err != nil {
		return nil, fmt.Errorf("%w (scripts/setup.sh peers installs restic)", err)
	}
	return r, nil
}

func (r restic) run(args ...string) (time.Duration, error) {
	cmd := exec.Command("restic", slices.Concat(r, args)...)
	cmd.Env = append(os.Environ(), "RESTIC_PASSWORD=bench")
	t, err := watchCommand(cmd)
	return t.took, err
}

// backUp reads a cold mount.
func (r restic) backUp(s source) (time.Duration, error) {
	if err := s.dropCaches(); err != nil {
		return 0, err
	}
	return r.run("backup", s.root)
}

// restore restores into the mount of a new cluster.
func (r restic) restore(c config) (took time.Duration, err error) {
	err = withSource(c, "restore", func(s source) error {
		start := time.Now()
		_, err := r.run("restore", "latest", "--target", s.root)
		err = cmp.Or(err, execute("sync", s.root))
		took = time.Since(start)
		return err
	})
	return took, err
}

// duel has the seconds of each round, for dfs and for its yardstick.
type duel struct{ ours, theirs []float64 }

func (d *duel) add(ours, theirs time.Duration) {
	d.ours, d.theirs = append(d.ours, ours.Seconds()), append(d.theirs, theirs.Seconds())
}

func (d *duel) row(name, yardstick string, speedupMin float64) result {
	speedup := median(d.theirs) / median(d.ours)
	return result{
		name:    name,
		value:   fmt.Sprintf("%.2f s = %.2f times as fast (%.2f)", median(d.ours), speedup, d.ours),
		against: fmt.Sprintf("%s: %.2f s (%.2f)", yardstick, median(d.theirs), d.theirs),
		bound:   fmt.Sprintf("at least %.2g times", speedupMin), met: speedup >= speedupMin,
	}
}
