package main

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"dfs/cmd/dfs/cli/gcpace"
	"dfs/internal/base/escape"
	"dfs/node/standby"
)

// standbyCommand is the word after which this program is the standby of a node: `dfs server-standby LEVEL FORMAT DIR`.
const standbyCommand = "server-standby"

// runStandby ends with its link, and not by a signal to the whole service. So it gets the last entries of the node.
func runStandby(logLevel, logFormat, dir string) {
	signal.Ignore(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	gcpace.Start()
	log, err := newLogger(logLevel, logFormat)
	if err == nil {
		err = standby.Main(dir, log.With("standby", dir))
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "dfs: the standby that dfs server starts has failed: %s\n", escape.Error(err))
		os.Exit(exitFailed)
	}
}
