package poolleader_test

import (
	"syscall"
	"testing"
	"time"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/tests/support/simdisk"
)

func TestReadsWaitOnceForAnOutage(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, disks map[string]*simdisk.Disk) {
		s.must(s.write("film", mib))
		s.idle()
		ctx, files := s.t.Context(), s.mount()
		defer func() { s.must(files.Close(ctx)) }()
		entry, err := files.Lookup(ctx, nil, fs.RootIno, "film")
		s.must(err)
		h, _, err := files.Open(ctx, nil, entry.Attr.Ino, syscall.O_RDONLY)
		s.must(err)
		read := func() error {
			_, err := files.Read(ctx, h, make([]byte, 1), mib/2, fs.ReadOptions{})
			return err
		}
		failsAfter := func(least, most time.Duration) {
			s.t.Helper()
			began := time.Now()
			err := read()
			if took := time.Since(began); !errors.Is(err, errors.KindIO) || took < least || took > most {
				s.t.Errorf("the read ended after %v with %v", took, err)
			}
		}
		s.stop("a", "b")
		failsAfter(time.Minute, 70*time.Second)
		failsAfter(50*time.Second, 70*time.Second) // the kernel's second attempt
		time.Sleep(10 * time.Second)               // an election may have delayed the leader's count
		failsAfter(0, 2*time.Second)

		s.start("a", disks["a"])
		time.Sleep(15 * time.Second)
		s.stop("a") // a reboot, while b stays dead
		result := make(chan error, 1)
		go func() { result <- read() }()
		time.Sleep(15 * time.Second)
		s.start("a", disks["a"])
		s.must(<-result)
		s.must(files.Release(ctx, h))
		s.start("b", disks["b"])
	})
}
