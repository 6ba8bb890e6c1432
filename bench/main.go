// Command bench measures dfs on this machine. It prints each figure beside a baseline from the same run, and the
// target of its row. It starts its own clusters in a temporary directory and removes them.
//
//	go -C bench run .                                       everything
//	go -C bench run . -run stat -systems dfs,L -shrink 4    one row, quickly
//	go -C bench run . -help                                 the rows, the systems and the flags
//
// There are three kinds of measurement. The rows of cmd/dfs/cli/workload and rows.go run on several systems in turn, and
// their figures can be saved as JSON. The scenarios each build the dfs cluster that they need. The rows of
// far_rows.go run behind a link with a delay, beside two peers.
//
// Every measurement through a mount ends with an fsync of the mount's root, because sync(2) does not reach a
// FUSE server.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"dfs/bench/lab"
	"dfs/tests/harness"
)

type config struct {
	dfs, dir string
	rounds   int
	only     string
	shrink   int64 // divides the sizes of the rows, and of the snapshots and backup measurements

	systems  string
	boxes    string
	before   string // the binary of the system "before"
	tree     string
	seconds  float64
	warmMiB  int64
	json     string
	profiles string
	far      farConfig

	many       *manyFiles
	fileSystem lab.FileSystem   // of a site's disks
	congestion lab.Congestion   // of a site's links
	network    *harness.Network // if set, a site's hosts are on this switch
}

// result is one line of the report.
type result struct {
	name    string
	value   string
	against string
	bound   string
	met     bool
}

// scenario is a measurement that builds its own cluster.
type scenario struct {
	name string
	run  func(config) ([]result, error)
}

var scenarios = []scenario{{"idle", benchIdle}, {"memory", benchMemory}, {"restart", benchRestart},
	{"beside", benchBeside}, {"cached", benchCached}, {"walk", benchWalk}, {"pingpong", benchPingPong}, {"append", benchAppend},
	{"tls", benchTLS}, {"snapshots", benchSnapshots}, {"backup", benchBackup}, {"console", benchConsole},
	{"pool", benchPool}, {"parity", benchParity}, {"undo", benchUndo}, {"undofew", benchUndoFew},
	{"poolstate", benchPoolState}, {"shares", benchShares}, {"listings", benchListings},
	{"accounts", benchAccounts}, {"accountmemory", benchAccountMemory}, {"uploads", benchUploads},
	{"actions", benchActions},
	{"photos", benchPhotos}, {"photomemory", benchPhotoMemory},
	{"repospeed", benchRepoSpeed}, {"repolink", benchRepoLink}, {"repoyear", benchRepoYear},
	{"repomemory", benchRepoMemory}, {"du", benchDu}, {"quota", benchQuota}, {"repochange", benchRepoChange},
	{"space", benchFill}, {"scatter", benchScatter}, {"recorder", benchRecorder}, {"nodememory", benchNodeMemory},
	{"salvagepool", benchSalvagePool}, {"salvagestore", benchSalvageStore},
	{"encryption", benchEncryption}, {"lostfiles", benchLostFiles}, {"aged", benchAged},
	{"watchdelay", benchWatchDelay}, {"watchtree", benchWatchTree}, {"watchcost", benchWatchCost},
	{"watchmemory", benchWatchMemory},
	{"awaygaps", benchAwayGaps}, {"awaymemory", benchAwayMemory},
	{"linkslowest", benchLinkSlowest}, {"linkbytes", benchLinkBytes}, {"linksave", benchLinkSave},
	{"linkloss", benchLinkLoss}, {"linkleader", benchLinkLeader}, {"linksteady", benchLinkSteady},
	{"camera", benchCamera}, {"wakeups", benchWakeups}, {"leaveout", benchLeaveOut},
}

func main() {
	var c config
	flag.StringVar(&c.dfs, "dfs", "../bin/dfs", "the dfs binary")
	flag.StringVar(&c.dir, "dir", "", "directory for the clusters' data (default: the system's temporary one)")
	flag.StringVar(&c.only, "run", "", "only these measurements or sets, joined by commas:\n"+describeSets())
	flag.IntVar(&c.rounds, "rounds", 3, "rounds of each measurement; the median counts")
	flag.Int64Var(&c.shrink, "shrink", 1, "divide the sizes of the rows, snapshots and backup by this, from 1 to 100, for a quick trial;\n"+
		"awaygaps leaves out the gaps above 5 minutes divided by it;\n"+
		"it also divides the files and the time of the set link, and the pause of farrest")
	flag.StringVar(&c.systems, "systems", "dfs,tls,L,E,raft", "the systems that the rows run on: dfs, tls (dfs with TLS), pool (with TLS and a pool),\n"+
		"plain-pool (with a pool, without TLS), parity (with TLS and parity 1), box (one node with TLS, three disks, parity 1 and a standby),\n"+
		"box-own (box, measured on the node's own mount), box-beside (box, beside that mount),\n"+
		"before-X (one of these with the binary of -before; before is before-dfs),\n"+
		"encrypted and unencrypted (pool, with an ext4 for each node),\n"+
		"L (a go-fuse loopback mount), E (a local directory), raft (bare Raft),\n"+
		"dfs-0.5ms (dfs with a round trip of 0.5 ms between its machines), moosefs, glusterfs, mergerfs")
	flag.StringVar(&c.boxes, "boxes", "", fmt.Sprint("measure on boxes with their own links and disks: all, encryption, or some of ", boxLayouts,
		";\n-run then chooses from ", boxLoadNames()))
	flag.StringVar(&c.before, "before", "", "another dfs binary, measured as the systems \"before\" and \"before-X\"")
	flag.StringVar(&c.tree, "tree", "", "the source tree to unpack (default: Go's, or its directory crypto in the set far)")
	flag.Float64Var(&c.seconds, "seconds", 2, "the length of the rows that are bounded by time")
	flag.Int64Var(&c.warmMiB, "warm", -1, "MiB that each system writes before the rows write, sync and sync16 (-1: 512 divided by -shrink)")
	flag.StringVar(&c.json, "json", "", "add the rows' figures to this file as they are measured")
	flag.StringVar(&c.profiles, "profiles", "", "save CPU profiles of the rows' timed parts in this directory, as ROW-SYSTEM-PROCESS.pprof")
	report := flag.String("report", "", "measure nothing; rewrite the tables of this Markdown page, and the plots beside it, from -json")
	loopback := flag.String("loopback", "", "internal: serve a loopback mount of the directory FROM at TO (FROM:TO)")
	netSwitch := flag.Bool("switch", false, "internal: run the switch of the system dfs-0.5ms")
	mountOwner := flag.Int("take-mount", 0, "internal: move the mount of a peer's client with this pid to the directory of -dir")
	c.far.declareFlags()
	flag.Parse()
	switch {
	case *report != "":
		exit(writeReport(c.json, *report))
	case *netSwitch:
		exit(serveSwitch())
	case *mountOwner != 0:
		exit(takeMount(*mountOwner, peerMountPoint, c.dir))
	}
	if *loopback != "" {
		from, to, _ := strings.Cut(*loopback, ":")
		exit(serveLoopback(from, to))
	}
	if flag.NArg() > 0 {
		exit(fmt.Errorf("unexpected argument %q; choose measurements with -run", flag.Arg(0)))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()
	exit(run(ctx, c))
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// complete checks the flags, fills in the defaults that depend on others, and makes the paths absolute.
func (c *config) complete() (err error) {
	switch {
	case c.shrink < 1 || c.shrink > 100:
		return fmt.Errorf("-shrink is %d; give a number from 1 to 100", c.shrink)
	case c.rounds < 1:
		return fmt.Errorf("-rounds is %d; give at least 1", c.rounds)
	case !(c.seconds > 0 && c.seconds <= 600):
		return fmt.Errorf("-seconds is %v; give more than 0 and at most 600", c.seconds)
	}
	if c.warmMiB < 0 {
		c.warmMiB = warmBytes / mebi / c.shrink
	}
	// Plain clusters must ignore this machine's configuration.
	if err := os.Setenv("DFS_CONFIG", "none"); err != nil {
		return err
	}
	for _, path := range []*string{&c.dfs, &c.before, &c.dir} {
		if *path != "" {
			if *path, err = filepath.Abs(*path); err != nil {
				return err
			}
		}
	}
	if _, err := os.Stat(c.dfs); err != nil {
		return fmt.Errorf("%w (build it first: make build)", err)
	}
	if c.profiles != "" {
		return os.MkdirAll(c.profiles, 0o755)
	}
	return nil
}

func run(ctx context.Context, c config) error {
	selected, err := selection(c.only)
	if c.boxes != "" {
		err = nil // runBoxes has other names
	}
	if err = cmp.Or(err, c.complete()); err != nil {
		return err
	}
	c.dir, err = os.MkdirTemp(c.dir, "dfs-bench-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(c.dir) }()
	speed, err := machine()
	if err != nil {
		return err
	}
	fmt.Printf("This machine: %s.\n\n", speed)
	if c.boxes != "" {
		return runBoxes(ctx, c, speed)
	}
	rowsErr := runRows(ctx, c, speed, selected)
	err = errors.Join(rowsErr, runScenarios(ctx, c, selected), runFar(ctx, c, selected))
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return err
}

// runScenarios prints each result as soon as it is known. An interrupt takes effect when the current scenario ends.
func runScenarios(ctx context.Context, c config, selected map[string]bool) error {
	var failures []error
	lines, missed := 0, 0
	c.many = new(manyFiles)
	for _, s := range scenarios {
		if !selected[s.name] || ctx.Err() != nil {
			continue
		}
		start := time.Now()
		results, err := s.run(c)
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", s.name, err))
			continue
		}
		fmt.Fprintf(os.Stderr, "%s measured in %s\n", s.name, time.Since(start).Round(time.Second))
		for _, l := range results {
			if lines++; lines == 1 {
				fmt.Printf("| measurement | dfs | yardstick | bound | met |\n| --- | --- | --- | --- | --- |\n")
			}
			met := "yes"
			if !l.met {
				met = "NO"
				missed++
			}
			fmt.Printf("| %s | %s | %s | %s | %s |\n", l.name, l.value, l.against, l.bound, met)
		}
	}
	if missed > 0 {
		failures = append(failures, fmt.Errorf("%d of %d bounds missed", missed, lines))
	}
	return errors.Join(append(failures, c.many.close())...)
}

func median[T float64 | time.Duration](list []T) T {
	return slices.Sorted(slices.Values(list))[len(list)/2]
}
