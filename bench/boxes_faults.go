package main

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"time"

	"dfs/bench/lab"
)

var errNotHit = errors.New("the write ended before it had used the box that was to fail")

// longestPause writes a file, and calls fail once one of the victims is busy with it. It returns the seconds of the
// slowest write.
func (s *site) longestPause(victims []*box, fail func(*box) error) (longest float64, _ error) {
	const step = 8 // MiB between two looks at the victims
	file, err := os.Create(s.work(0, "bulk"))
	if err != nil {
		return 0, err
	}
	defer func() { _ = file.Close() }()
	piece, received := make([]byte, mebi), map[*box]int64{}
	_, _ = rand.Read(piece) // it never fails
	for written, end := 0, 1024; written < end; written++ {
		began := time.Now()
		if _, err := file.Write(piece); err != nil {
			return 0, err
		}
		longest = max(longest, time.Since(began).Seconds())
		for i := 0; i < len(victims) && written%step == 0; i++ {
			b := victims[i]
			now, err := b.receivedBytes()
			if err == nil && written >= 48 && now-received[b] > step*mebi/2 {
				victims, end, err = nil, written+128, fail(b)
			}
			if received[b] = now; err != nil {
				return 0, err
			}
		}
	}
	if victims != nil {
		return 0, errNotHit
	}
	return longest, file.Sync()
}

// writeBesideSlowDisk includes the time in which the cluster finds out that the disk is slow.
func (s *site) writeBesideSlowDisk(f figures) (err error) {
	last := s.boxes[len(s.boxes)-1]
	if err := last.disks[0].Throttle(lab.Limits{BytesPerSecond: mebi}); err != nil {
		return err
	}
	f["slowdisk"], _, err = s.writeFiles(1, s.scaled(384))
	return err
}

func (s *site) loseDisk(f figures) (err error) {
	f["pausedisk"], err = s.longestPause(s.boxes[farmNodes:], func(b *box) error { return b.disks[0].Fail() })
	return err
}

func (s *site) loseBox(f figures) (err error) {
	f["pausebox"], err = s.longestPause(s.boxes[1:], (*box).cutPower)
	return err
}

// loseLeader relies on the founder still leading.
func (s *site) loseLeader(f figures) (err error) {
	f["pauseleader"], err = s.longestPause(s.boxes[:1], (*box).cutPower)
	return err
}

// heal fills the pool, and cuts the power of the last box. From the first copied bytes until all segments have their
// copies, it calls beside again and again. It returns the bytes that the box held, and the seconds.
func (s *site) heal(beside func() error) (lost, seconds float64, err error) {
	_, _, err = s.writeFiles(1, s.scaled(768))
	if err = cmp.Or(err, s.cool(), s.administer("pool", "set", "--heal-after", "5s")); err != nil {
		return 0, 0, err
	}
	victim := len(s.boxes) - 1
	status, err := s.poolStatus()
	before, countErr := s.sum((*box).receivedBytes)
	if err = cmp.Or(err, countErr, s.boxes[victim].cutPower()); err != nil {
		return 0, 0, err
	}
	lost = float64(status.Nodes[victim].Disks[0].UsedBytes)
	err = await(func() error {
		if now, err := s.sum((*box).receivedBytes); now < before+2*mebi {
			return cmp.Or(err, errors.New("healing has not begun"))
		}
		return nil
	})
	defer s.profile("heal")()
	start, healed := time.Now(), make(chan error, 1)
	go func() { healed <- s.awaitCopies() }()
	for len(healed) == 0 && err == nil {
		err = beside()
	}
	if seconds = time.Since(start).Seconds(); errors.Is(err, io.EOF) {
		err = nil
	}
	return lost, seconds, cmp.Or(err, <-healed)
}

func (s *site) awaitCopies() error {
	for end := time.Now().Add(3 * time.Minute); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		if status, err := s.poolStatus(); err != nil || status.Safety.DegradedSegments == 0 {
			return err
		}
	}
	return errors.New("healing has not ended")
}

func (s *site) healIdle(f figures) error {
	lost, seconds, err := s.heal(func() error { time.Sleep(10 * time.Millisecond); return nil })
	f["heal"] = lost / 1e6 / seconds
	return err
}

func (s *site) healBesideReader(f figures) error {
	var file *os.File
	piece, total := make([]byte, mebi), 0
	_, seconds, err := s.heal(func() (err error) {
		if file == nil {
			file, err = os.Open(s.work(0, "0"))
			return err
		}
		n, err := file.Read(piece)
		total += n
		return err
	})
	f["healread"] = float64(total) / 1e6 / seconds
	return cmp.Or(err, file.Close())
}
