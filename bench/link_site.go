package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"dfs/bench/lab"
	"dfs/tests/harness"
	"dfs/tests/support/hop"
)

// mountKind is a full or a thin mount.
type mountKind struct {
	name  string
	flags []string
}

var mountKinds = []mountKind{{name: "full"}, {name: "thin", flags: []string{"-o", "via"}}}

// onLinkSite measures on three boxes with TLS and parity 1. The tests' switch shapes the links of all hosts.
func onLinkSite(c config, measure func(*site) ([]result, error)) (_ []result, err error) {
	c.network = harness.NewSwitch()
	disks := [][]int64{{8 * gibi}, {8 * gibi}, {8 * gibi}}
	s, err := startSite(context.Background(), c, siteDFS{pool: true, parity: 1}, disks, lab.Limits{})
	defer func() {
		c.network.Heal()
		err = cmp.Or(err, s.stop())
	}()
	if err != nil {
		return nil, err
	}
	return measure(s)
}

// remote is a laptop behind a shaped link. It has a folder of its own, with a file that it has not read yet.
type remote struct {
	*box
	site      *site
	kind      mountKind
	shape     hop.Shape
	fileBytes int64
}

// addRemotes adds one remote of each kind.
func (s *site) addRemotes(shape hop.Shape) (remotes []*remote, err error) {
	for _, kind := range mountKinds {
		r := &remote{site: s, kind: kind, shape: shape, fileBytes: max(4*mebi/s.c.shrink, 256<<10)}
		if r.box, err = s.addLaptop(fmt.Sprint("laptop", len(s.desks)), kind.flags...); err != nil {
			return nil, err
		}
		err = cmp.Or(writeSynced(r.fromDesk("download"), r.fileBytes), s.software.settle(s))
		if err := cmp.Or(err, r.link.SetLink(hop.Both(shape))); err != nil {
			return nil, err
		}
		remotes = append(remotes, r)
	}
	return remotes, nil
}

// measureRemotes measures side by side. A failed call is a missed bound, and does not end the other measurements.
func measureRemotes(remotes []*remote, measure func(*remote) (result, error)) []result {
	results := make([]result, len(remotes))
	_ = inParallel(len(remotes), func(i int) error { // the results have the errors
		row, err := measure(remotes[i])
		row.name += ", " + remotes[i].kind.name + " mount"
		results[i] = row.unless(err)
		return nil
	})
	return results
}

// unless turns a result into a miss if err is set.
func (r result) unless(err error) result {
	if err != nil {
		r.value = "failed: " + err.Error()
		r.met = false
	}
	return r
}

func (r *remote) path(name string) string { return filepath.Join(r.mnt, r.name, name) }

// fromDesk is path on a mount with a perfect link.
func (r *remote) fromDesk(name string) string {
	return filepath.Join(r.site.desks[0].mnt, r.name, name)
}

func (r *remote) upload() error       { return writeSynced(r.path("upload"), r.fileBytes) }
func (r *remote) verifyUpload() error { return readVerified(r.fromDesk("upload"), r.fileBytes) }
func (r *remote) download() error     { return readVerified(r.path("download"), r.fileBytes) }

// countLogged returns how often the processes of a host have logged a text.
func (s *site) countLogged(b *box, text string) (int64, error) {
	log, err := os.ReadFile(s.logPath(b))
	return int64(bytes.Count(log, []byte(text))), err
}

// contentOf returns random bytes that follow from a file's name.
func contentOf(path string, size int64) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(filepath.Base(path)))).Read(data) // it never fails
	return data
}

func writeSynced(path string, size int64) error { return writeInCalls(path, size, largestCallBytes) }

func writeInCalls(path string, size int64, callBytes int) error {
	return writeData(path, contentOf(path, size), callBytes)
}

func writeData(path string, data []byte, callBytes int) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	for part := range slices.Chunk(data, callBytes) {
		if _, err = f.Write(part); err != nil {
			break
		}
	}
	return cmp.Or(err, f.Sync(), f.Close())
}

func readVerified(path string, size int64) error {
	data, err := os.ReadFile(path)
	if err == nil && !bytes.Equal(data, contentOf(path, size)) {
		return fmt.Errorf("the %d bytes of %s are not the %d that were written", len(data), path, size)
	}
	return err
}
