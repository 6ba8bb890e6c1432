package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"dfs/bench/lab"
	"dfs/cmd/dfs/cli/workload"
)

const (
	scatterStoreBytes = 128 * mebi
	scatterFileBytes  = 3 * scatterStoreBytes
	scatterWriteBytes = 16 << 10
)

// benchScatter compares random overwrites of a pooled file with a store of a third of its size, and with a large store.
func benchScatter(c config) ([]result, error) {
	large, err := scatterSpeed(c, 16*scatterStoreBytes)
	if err != nil {
		return nil, err
	}
	small, err := scatterSpeed(c, scatterStoreBytes)
	if err != nil {
		return nil, err
	}
	return []result{{"space: scattered 16 KiB writes into a file of three times the store",
		fmt.Sprintf("%.1f MiB/s = %.2f x", small/mebi, small/large),
		fmt.Sprintf("with a large store: %.1f MiB/s", large/mebi), "at least 0.6 x", small >= 0.6*large}}, nil
}

// scatterSpeed returns bytes per second. The clock starts when the writes have filled the small store.
func scatterSpeed(c config, storeBytes int64) (speed float64, err error) {
	software := siteDFS{pool: true, storeSize: fmt.Sprintf("%dM", storeBytes/mebi)}
	s, err := startSite(context.Background(), c, software, [][]int64{{2 * gibi}, {2 * gibi}, {2 * gibi}}, lab.Limits{})
	defer func() { err = cmp.Or(err, s.stop()) }()
	if err != nil {
		return 0, err
	}
	path := s.work(0, "image")
	err = cmp.Or(os.Mkdir(s.work(0, ""), 0o755), workload.WriteFile(s.ctx, path, scatterFileBytes), software.settle(s))
	if err != nil {
		return 0, err
	}
	source := rand.NewChaCha8([32]byte{})
	if err := scatterWrites(path, source, scatterStoreBytes*3/2); err != nil {
		return 0, err
	}
	s.layout = "store-" + software.storeSize
	defer s.profile("scatter")()
	start := time.Now()
	err = scatterWrites(path, source, scatterFileBytes)
	return scatterFileBytes / time.Since(start).Seconds(), err
}

func scatterWrites(path string, source *rand.ChaCha8, total int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	data, places := make([]byte, scatterWriteBytes), rand.New(source)
	for written := int64(0); written < total && err == nil; written += scatterWriteBytes {
		_, _ = source.Read(data) // it never fails
		_, err = f.WriteAt(data, places.Int64N(scatterFileBytes/scatterWriteBytes)*scatterWriteBytes)
	}
	return cmp.Or(err, f.Sync(), f.Close())
}
