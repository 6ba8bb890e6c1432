package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"dfs/bench/lab"
)

const (
	lostFiles, lostFileBytes = 100, 3 * mebi
	// lostDownloadMax leaves room for the index, the metadata, and the headers of SSH and TCP.
	lostDownloadMax = 1.1
)

// benchLostFiles counts what dfs restore --lost downloads over SFTP. Every other file of the backup is lost, so any
// reading ahead fetches a file that is not.
func benchLostFiles(c config) (r []result, err error) {
	disks := [][]int64{{4 * gibi}, {4 * gibi}, {4 * gibi}}
	s, err := startSite(context.Background(), c, siteDFS{pool: true, parity: 1, storeSize: "2G"}, disks, lab.Limits{})
	defer func() { err = cmp.Or(err, s.stop()) }()
	if err != nil {
		return nil, err
	}
	l := lostRun{site: s, files: max(lostFiles/int(c.shrink), 4)}
	if l.vault, err = s.lab.AddHost(); err != nil {
		return nil, err
	}
	stopSSH, err := startSSH(l.vault, filepath.Join(s.dir, "ssh"))
	if err != nil {
		return nil, err
	}
	defer stopSSH()
	l.target = "sftp://root@" + l.vault.Address + filepath.Join(s.dir, "repository")
	for _, step := range []func() error{l.fill, l.backUp, l.loseTwoDisks} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return l.measure()
}

// lostRun is one run of benchLostFiles.
type lostRun struct {
	*site
	vault  *lab.Host
	target string
	files  int                 // that are lost
	sums   [][sha256.Size]byte // of those
}

// fill writes files to the pool and to a kept tree, in turn.
func (l *lostRun) fill() error {
	kept := l.work(0, "kept")
	inDFS := strings.TrimPrefix(kept, l.desks[0].mnt)
	if err := cmp.Or(os.MkdirAll(kept, 0o755), l.administer("pool", "keep", inDFS)); err != nil {
		return err
	}
	data := make([]byte, lostFileBytes)
	for i := range l.files {
		for _, name := range []string{fmt.Sprint("kept/", i), fmt.Sprint(i)} {
			_, _ = rand.Read(data) // never fails
			if err := os.WriteFile(l.work(0, name), data, 0o644); err != nil {
				return err
			}
		}
		l.sums = append(l.sums, sha256.Sum256(data))
	}
	return cmp.Or(execute("sync", l.desks[0].mnt), l.cool())
}

func (l *lostRun) backUp() error {
	if _, err := l.boxes[0].Output(l.c.dfs, "backup", "init", "--no-encryption", l.target); err != nil {
		return err
	}
	return l.administer("backup", l.target)
}

func (l *lostRun) loseTwoDisks() error {
	for _, b := range l.boxes[1:] {
		disk := b.name + ":" + filepath.Join(b.disks[0].Dir, "pool")
		if err := l.administer("disk", "forget", "--accept-loss", disk); err != nil {
			return err
		}
	}
	for _, b := range l.boxes[1:] {
		fresh, err := l.lab.AddDisk(l.path(b, "new"), 4*gibi, lab.Limits{})
		if err == nil {
			_, err = l.dfs(b, "disk", "add", fresh.Dir)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *lostRun) measure() ([]result, error) {
	before, beforeErr := l.vault.Traffic()
	restoreErr := l.administer("restore", "--lost", l.target)
	after, err := l.vault.Traffic()
	if err := cmp.Or(beforeErr, restoreErr, err); err != nil {
		return nil, err
	}
	for i, want := range l.sums {
		if data, err := os.ReadFile(l.work(1, fmt.Sprint(i))); err != nil || sha256.Sum256(data) != want {
			return nil, fmt.Errorf("file %d is not restored: %v", i, err)
		}
	}
	downloaded, size := float64(after.Out-before.Out), float64(l.files*lostFileBytes)
	return []result{{
		name:    fmt.Sprintf("downloaded by restore --lost, for %d of %d files of 3 MiB", l.files, 2*l.files),
		value:   fmt.Sprintf("%.1f MiB = %.2f x", downloaded/mebi, downloaded/size),
		against: fmt.Sprintf("those files: %.0f MiB", size/mebi),
		bound:   fmt.Sprintf("at most %.1f x", lostDownloadMax), met: downloaded <= lostDownloadMax*size,
	}}, nil
}
