package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"dfs/cmd/dfs/cli/workload"
	"dfs/internal/base/errors"
)

// The limits of dfs bench. Its memory grows with --size and --files.
const (
	benchSizeStep = 2 << 20
	benchSizeMax  = 64 << 30
	benchFilesMax = 100_000
)

func newBenchCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "bench DIR", Short: "measure the speed of a directory, in about a minute",
		Long: `Measure large files, synced writes, small files and common tools in DIR, and print a table. DIR may be on any
file system, so a local disk can be measured for comparison. Root is not needed.

No row is fully cold, because nothing is remounted. The column CACHE says which rows may read from a cache.

The test files are in DIR/dfs-bench-* and are removed, also after Ctrl-C. If a row fails, the others still run and
the exit code is 1. A row is skipped if its program (git, sqlite3, tar or grep) is not installed.`,
		Example: "  dfs bench /mnt/dfs\n  dfs bench --size 64M --files 500 /mnt/dfs    # on a slow or small mount\n  dfs bench --json /mnt/dfs",
		Args:    exactArgs(1),
	}
	var sizes workload.Sizes
	sizeVar(c.Flags(), &sizes.LargeBytes, "size", "512M", "the size of the large file")
	c.Flags().IntVar(&sizes.Files, "files", 3000, "the number of small files, and of files in the source tree")
	durationVar(c.Flags(), &sizes.Duration, "time", 2*time.Second, "the length of each row that repeats one operation")
	asJSON := c.Flags().Bool("json", false, "print the results as JSON")
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := usage(c, checkBenchSizes(sizes)); err != nil {
			return err
		}
		sizes.LargeBytes -= sizes.LargeBytes % benchSizeStep
		return runBench(c, args[0], sizes, *asJSON)
	}
	return c
}

func checkBenchSizes(s workload.Sizes) error {
	switch {
	case s.LargeBytes < benchSizeStep || s.LargeBytes > benchSizeMax:
		return fmt.Errorf("--size must be from 2M to 64G")
	case s.Files < 1 || s.Files > benchFilesMax:
		return fmt.Errorf("--files must be from 1 to %d", benchFilesMax)
	case s.Duration <= 0:
		return fmt.Errorf("--time must be more than 0")
	}
	return nil
}

func runBench(c *cobra.Command, dir string, sizes workload.Sizes, asJSON bool) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return fmt.Errorf("%s is not a directory", dir)
	}
	// A closed terminal or pipe must not leave files behind either.
	ctx, stop := signal.NotifyContext(c.Context(), syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()
	o := newOperator(c)
	report, leftovers := workload.Quick(ctx, dir, sizes, func(row, rows int, title string) {
		o.progress.show("[%d/%d] %s", row, rows, title)
	})
	o.progress.end()
	if asJSON {
		err = o.printJSON(report)
	} else if len(report.Rows) > 0 {
		_, err = io.WriteString(o.out, report.String())
	}
	switch {
	case leftovers != nil || err != nil:
		return cmp.Or(leftovers, err)
	case ctx.Err() != nil:
		return errors.New(errors.KindInterrupted, "interrupted; the benchmark's files are removed")
	case report.Failed() > 0:
		return fmt.Errorf("%d of %d rows failed", report.Failed(), len(report.Rows))
	}
	return nil
}
