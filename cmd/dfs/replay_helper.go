package main

import (
	"fmt"
	"os"

	"dfs/fuse/replay/helper"
	"dfs/internal/base/escape"
)

// replayCommand is the word after which this program is the helper of a mount with the option notify:
// `dfs mount-notify DIR`.
const replayCommand = "mount-notify"

func replayHelperOf(dir string) []string { return []string{"dfs", replayCommand, dir} }

func runReplayHelper(dir string) {
	if escape.IsTerminal(os.Stdout) {
		fmt.Fprintln(os.Stderr, "dfs: a mount starts this command itself: use dfs mount -o notify")
		os.Exit(exitUsage)
	}
	if helper.Main(dir, os.Stdin, os.Stdout) != nil { // the mount has ended
		os.Exit(exitFailed)
	}
}
