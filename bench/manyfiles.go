package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os/exec"
)

const (
	manyFilesCount, manyFilesBytes = 200_000, 16 << 10
	duSpeedupMin                   = 5
	changedFiles                   = 100
	changeSpeedupMin               = 10
	changeUploadMax                = 16 << 20
)

// manyFiles is a cluster that the last scenarios share, because it takes long to fill.
type manyFiles struct {
	source
	count int
	err   error
}

func (m *manyFiles) open(c config) error {
	if m.farm == nil {
		m.count = manyFilesCount / int(c.shrink)
		if m.source, m.err = startSource(c, "many"); m.err == nil {
			m.err = m.fill(m.count, manyFilesBytes)
		}
	}
	return m.err
}

func (m *manyFiles) close() error {
	if m.farm == nil {
		return nil
	}
	return m.stop()
}

// benchDu compares dfs du with du on a new mount. The node's caches stay warm for both.
func benchDu(c config) ([]result, error) {
	m := c.many
	if err := m.open(c); err != nil {
		return nil, err
	}
	var d duel
	for range c.rounds {
		if err := m.dropCaches(); err != nil {
			return nil, err
		}
		ours, err := watchCommand(exec.Command(c.dfs, m.operatorArgs("du")...))
		theirs, peerErr := watchCommand(exec.Command("du", "-s", m.root))
		if err := cmp.Or(err, peerErr); err != nil {
			return nil, err
		}
		d.add(ours.took, theirs.took)
	}
	return []result{d.row(fmt.Sprintf("dfs du of %d files", m.count), "du on a cold mount", duSpeedupMin)}, nil
}

// benchRepoChange times a backup after a few scattered files have changed.
func benchRepoChange(c config) ([]result, error) {
	m := c.many
	if err := m.open(c); err != nil {
		return nil, err
	}
	r, err := m.initRepository(m.dir + "/dfs")
	peer, peerErr := m.initRestic(m.dir + "/restic")
	if err := cmp.Or(err, peerErr); err != nil {
		return nil, err
	}
	var first, later duel
	var uploaded uint64
	random := rand.New(rand.NewPCG(1, 1))
	for round := range c.rounds + 1 {
		ours, err := m.transfer("backup", r.target)
		theirs, peerErr := peer.backUp(m.source)
		if err := cmp.Or(err, peerErr, m.write(random.Perm(m.count)[:changedFiles], manyFilesBytes)); err != nil {
			return nil, err
		}
		if round == 0 {
			first.add(ours.took, theirs)
		} else {
			later.add(ours.took, theirs)
			uploaded = max(uploaded, ours.BytesWritten)
		}
	}
	return []result{
		first.row(fmt.Sprintf("first backup of %d files of 16 KiB", m.count), "restic from a mount", 1),
		later.row(fmt.Sprintf("a run after %d of them changed", changedFiles), "restic from a mount", changeSpeedupMin), {
			name: "the upload of that run, with any refresh", value: fmt.Sprintf("%.1f MiB", float64(uploaded)/mebi),
			against: fmt.Sprintf("the changed files: %.1f MiB", float64(changedFiles*manyFilesBytes)/mebi),
			bound:   fmt.Sprintf("under %d MiB", changeUploadMax/mebi), met: uploaded < changeUploadMax,
		}}, nil
}
