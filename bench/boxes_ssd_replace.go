package main

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"dfs/cmd/dfs/cli/workload"
	"dfs/internal/base/hostfile/durable"
	"dfs/pool/report"
)

const (
	replacedFiles, replacedLargeEvery      = 24, 4
	replacedSmallBytes, replacedLargeBytes = 20 << 10, 2 * mebi
	replacePause                           = 20 * time.Millisecond
	changesPerSnapshot, snapshotsKept      = 3 * replacedFiles, 2

	// A standby that follows gets each change sooner than a disk erases for it. So only one that hangs shows whether the
	// disks wait. After a minute, they would stop waiting.
	hangTime = 15 * time.Second

	powerCuts     = 3
	writerTime    = 30 * time.Second // before a power cut, on average
	fullDiskBytes = 512 * mebi       // that other files leave to the pool
	fillerBytes   = 16 * mebi
	// A disk erases at once with less than an eighth free. The writer needs room, so the pool keeps a little less.
	shortFraction, freeFraction = 8, 12
)

// replacer replaces the files of a directory in turn. Change n writes the file with the number n % replacedFiles.
type replacer struct {
	dir    string
	synced []time.Time // of each change
}

// versionContent begins with the number of the change. The rest follows from that.
func versionContent(change int) []byte {
	content := make([]byte, replacedSmallBytes)
	if change%replacedLargeEvery == 0 {
		content = make([]byte, replacedLargeBytes)
	}
	var seed [32]byte
	binary.LittleEndian.PutUint32(seed[:], uint32(change))
	_, _ = rand.NewChaCha8(seed).Read(content) // it never fails
	copy(content, seed[:4])
	return content
}

func replacedPath(dir string, change int) string {
	return filepath.Join(dir, fmt.Sprint(change%replacedFiles))
}

func (r *replacer) replaceNext() error {
	change := len(r.synced)
	if err := durable.Replace(replacedPath(r.dir, change), versionContent(change), 0o644); err != nil {
		return err
	}
	r.synced = append(r.synced, time.Now())
	return nil
}

// countChanges returns the number of changes up to the newest whole version in dir.
func countChanges(dir string) (changes int) {
	for i := range replacedFiles {
		if content, _ := os.ReadFile(replacedPath(dir, i)); len(content) >= 4 { // countWrong reports the others
			if change := int(binary.LittleEndian.Uint32(content)); bytes.Equal(content, versionContent(change)) {
				changes = max(changes, change+1)
			}
		}
	}
	return changes
}

// countWrong counts the files in dir that are not as they were after so many changes.
func countWrong(dir string, changes int) (wrong int) {
	changes = max(changes, replacedFiles)
	for change := changes - replacedFiles; change < changes; change++ {
		path := replacedPath(dir, change)
		if content, err := os.ReadFile(path); !bytes.Equal(content, versionContent(change)) {
			fmt.Fprintf(os.Stderr, "bench: %s is not as change %d left it; the read returned %v\n", path, change, err)
			wrong++
		}
	}
	return wrong
}

func (s *site) snapshotsDir() string { return filepath.Join(s.desks[0].mnt, ".dfs", "snapshots") }

// replaceWithSnapshots runs until it fails. A snapshot's name is the number of its changes.
func (s *site) replaceWithSnapshots(r *replacer) (err error) {
	for ; err == nil; time.Sleep(replacePause) {
		err = cmp.Or(s.ctx.Err(), r.replaceNext())
		changes := len(r.synced)
		if err != nil || changes%changesPerSnapshot != 0 {
			continue
		}
		err = s.administer("snapshot", "create", "--wait", "5s", fmt.Sprint(changes))
		old := fmt.Sprint(changes - snapshotsKept*changesPerSnapshot)
		if _, absent := os.Stat(filepath.Join(s.snapshotsDir(), old)); absent == nil {
			err = cmp.Or(err, s.administer("snapshot", "rm", "--wait", "5s", old))
		}
	}
	return err
}

// countWrongSnapshots also counts a missing snapshot, if a later change has survived. It expects none from before the
// previous power cut, which may have come between a change and its snapshot.
func (s *site) countWrongSnapshots(changes, earlierChanges int) (wrong int, _ error) {
	entries, err := os.ReadDir(s.snapshotsDir())
	last := (changes - 1) / changesPerSnapshot * changesPerSnapshot
	lacksLast := last > earlierChanges
	for _, entry := range entries {
		taken, _ := strconv.Atoi(entry.Name()) // a snapshot with another name counts as wrong
		lacksLast = lacksLast && taken != last
		wrong += min(1, countWrong(filepath.Join(s.snapshotsDir(), entry.Name(), "work"), taken))
	}
	if lacksLast {
		fmt.Fprintf(os.Stderr, "bench: snapshot %d is missing\n", last)
		wrong++
	}
	return wrong, err
}

// fillDisks lets other files take most of each disk, and returns the number of files with which it fills the rest.
func (s *site) fillDisks() (files int, err error) {
	standby, err := s.awaitStandby(report.StandbyFollowing)
	for _, d := range s.boxes[0].disks {
		free, freeErr := freeBytes(d.Dir)
		other := free - fullDiskBytes - withheldBytes(standby, d)
		err = cmp.Or(err, freeErr, execute("fallocate", "--length", fmt.Sprint(other), filepath.Join(d.Dir, "other")))
	}
	var room uint64
	err = cmp.Or(err, s.awaitPool("the other files", func(p report.Pool) bool {
		room = p.AvailableBytes
		return !slices.ContainsFunc(p.Nodes[0].Disks, func(d report.Disk) bool { return d.SizeBytes > 2*fullDiskBytes })
	}))
	for ; err == nil && uint64(files+1)*fillerBytes < room-room/freeFraction; files++ {
		err = workload.WriteFile(s.ctx, s.fillerPath(files), fillerBytes)
	}
	return files, err
}

func (s *site) fillerPath(i int) string { return s.work(0, fmt.Sprint("filler", i)) }

// reserves returns the bytes of each disk that are free, but that ext4 keeps for itself.
func (b *box) reserves() (bytes []int64, err error) {
	for _, d := range b.disks {
		var space syscall.Statfs_t
		err = cmp.Or(err, syscall.Statfs(d.Dir, &space))
		bytes = append(bytes, int64(space.Bfree-space.Bavail)*space.Bsize)
	}
	return bytes, err
}

// keepFull lets a new file take what each disk's reserve has lost. Some kernels reserve less if a disk is mounted full.
func (b *box) keepFull(reservesBefore []int64, fileName string) error {
	reserves, err := b.reserves()
	for i, d := range b.disks {
		if gained := reservesBefore[i] - reserves[i]; gained > 0 {
			err = cmp.Or(err, execute("fallocate", "--length", fmt.Sprint(gained), filepath.Join(d.Dir, fileName)))
		}
	}
	return err
}

// awaitErasingAtOnce keeps a figure of a pool that erases late from passing for that of a full one.
func (s *site) awaitErasingAtOnce() error {
	hasRoom := func(d report.Disk) bool { return d.SizeBytes-d.UsedBytes >= d.SizeBytes/shortFraction }
	return s.awaitPool("full disks that may erase", func(p report.Pool) bool {
		return !p.Settling && !p.Safety.Recovered && !slices.ContainsFunc(p.Nodes[0].Disks, hasRoom)
	})
}

// loseSSDUnderWriter destroys several SSDs in turn. The writer continues from what each adopt has brought back.
func (s *site) loseSSDUnderWriter(f figures) error {
	if err := s.enableWithStandby(true); err != nil {
		return err
	}
	fillers, err := s.fillDisks()
	r := &replacer{dir: s.work(0, "")}
	for range replacedFiles {
		err = cmp.Or(err, r.replaceNext())
	}
	for i := 0; i < powerCuts && err == nil; i++ {
		var age float64
		wait := writerTime / time.Duration(s.c.shrink)
		age, err = s.cutAndCompare(f, r, wait/2+rand.N(wait), false)
		f["lostage"] = max(f["lostage"], age)
	}
	if err == nil {
		err = s.administer("pool", "set", "--fast-commits") // so that the writer goes on beside a standby that hangs
	}
	if err == nil {
		_, err = s.cutAndCompare(f, r, hangTime, true)
	}
	for i := 0; i < fillers && err == nil; i++ {
		if wrong := workload.ReadFile(s.ctx, s.fillerPath(i), fillerBytes); wrong != nil {
			fmt.Fprintln(os.Stderr, "bench:", wrong)
			f["wrongfiles"]++
		}
	}
	return err
}

// cutAndCompare adds to the row wrongfiles, and returns the age of the oldest lost change.
func (s *site) cutAndCompare(f figures, r *replacer, wait time.Duration, standbyHangs bool) (float64, error) {
	_, err := s.awaitStandby(report.StandbyFollowing)
	if err = cmp.Or(err, s.awaitErasingAtOnce()); err != nil {
		return 0, err
	}
	if standbyHangs {
		for _, pid := range s.boxes[0].children() {
			if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
				return 0, err
			}
		}
	}
	reserves, err := s.boxes[0].reserves()
	if err != nil {
		return 0, err
	}
	before := len(r.synced)
	cut, err := s.destroySSDUnder(func() error { return s.replaceWithSnapshots(r) }, wait)
	if err != nil {
		return 0, err
	}
	if _, err := s.adopt(); err != nil {
		return 0, err
	}
	if err := s.boxes[0].keepFull(reserves, fmt.Sprint("other", before)); err != nil {
		return 0, err
	}
	changes := countChanges(r.dir)
	wrongSnapshots, err := s.countWrongSnapshots(changes, before)
	f["wrongfiles"] += float64(countWrong(r.dir, changes) + wrongSnapshots)
	lost := r.synced[min(changes, len(r.synced)):]
	fmt.Fprintf(os.Stderr, "  %d of %d synced changes are lost; the last was synced %.1f s before the power cut\n",
		len(lost), len(r.synced)-before, ageOfFirst(r.synced[len(r.synced)-1:], cut))
	r.synced = append(r.synced, cut)[:changes] // the change that the cut has interrupted may have survived
	return ageOfFirst(lost, cut), err
}
