package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"dfs/bench/lab"
	"dfs/pool/report"
)

func (s *site) parity() int {
	dfs, _ := s.software.(siteDFS)
	return dfs.parity
}

// diskSpacePerByte returns what the pool's files take on the disks, divided by their data.
func (s *site) diskSpacePerByte() (float64, error) {
	status, err := s.poolStatus()
	var used uint64
	for _, node := range status.Nodes {
		for _, disk := range node.Disks {
			used += disk.UsedBytes
		}
	}
	return float64(used) / float64(status.UsedBytes), err
}

func (s *site) awaitPool(what string, holds func(report.Pool) bool) error {
	return await(func() error {
		status, err := s.poolStatus()
		if err == nil && !holds(status) {
			return fmt.Errorf("the pool's status does not show %s: %+v", what, status)
		}
		return err
	})
}

// readWithBoxesDown begins once the leader knows that the boxes are down.
func (s *site) readWithBoxesDown(f figures) error {
	size := s.scaled(384)
	_, _, err := s.writeFiles(1, size)
	if err = cmp.Or(err, s.cool()); err != nil {
		return err
	}
	for _, b := range s.boxes[len(s.boxes)-s.parity():] {
		if err := b.cutPower(); err != nil {
			return err
		}
	}
	if err := s.awaitPool("the loss", func(p report.Pool) bool { return p.Safety.Survives == 0 }); err != nil {
		return err
	}
	f["readdown"], _, err = s.readFiles(1, size)
	return err
}

// rebuildDisk replaces the disk of the last box, which is a storage node.
func (s *site) rebuildDisk(f figures) error {
	b := s.boxes[len(s.boxes)-1]
	_, _, err := s.writeFiles(1, s.scaled(384))
	if err = cmp.Or(err, s.cool()); err != nil {
		return err
	}
	fresh, err := s.lab.AddDisk(s.path(b, "new"), 8*gibi, lab.Limits{BytesPerSecond: boxDiskBytesPerSecond})
	if err = cmp.Or(err, b.disks[0].Fail()); err != nil {
		return err
	}
	_, _ = s.dfs(s.boxes[0], "scrub", "--node", b.name) // it fails, and makes the node notice
	if err := s.awaitPool("the loss", func(p report.Pool) bool { return p.Safety.DegradedSegments > 0 }); err != nil {
		return err
	}
	before, err := b.receivedBytes()
	if _, addErr := s.dfs(b, "disk", "add", fresh.Dir); cmp.Or(err, addErr) != nil {
		return cmp.Or(err, addErr)
	}
	defer s.profile("rebuild")()
	start := time.Now()
	if err := s.awaitCopies(); err != nil {
		return err
	}
	after, err := b.receivedBytes()
	f["rebuild"] = float64(after-before) / 1e6 / time.Since(start).Seconds()
	return err
}

// convertBesideReader reads from the start of a conversion until its end, or until the end of the file.
func (s *site) convertBesideReader(f figures) error {
	if err := s.administer("pool", "set", "--copies", "2"); err != nil {
		return err
	}
	_, _, err := s.writeFiles(1, s.scaled(768))
	if err = cmp.Or(err, s.cool()); err != nil {
		return err
	}
	file, err := os.Open(s.work(0, "0"))
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	if err := s.administer("pool", "set", "--parity", "1"); err != nil {
		return err
	}
	start, converted := time.Now(), make(chan error, 1)
	go func() { converted <- s.software.settle(s) }()
	piece, total := make([]byte, mebi), 0
	for len(converted) == 0 && err == nil {
		var n int
		n, err = file.Read(piece)
		total += n
	}
	f["convertread"] = float64(total) / 1e6 / time.Since(start).Seconds()
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return cmp.Or(err, <-converted)
}
