package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"dfs/cmd/dfs/cli/changes"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/client/feedconn"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/feed"
)

func newWatchCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "watch [CLUSTER] [PATH]", Short: "print the changes to files as they happen",
		Long: `Print a line for each change in and below the directory PATH, until Ctrl-C. PATH starts at the root of the
file system, which is the default. The changes are create, modify, attrib, close-write, delete and move.
A file is complete at its close-write, or when it is moved into place. Directories end with a slash.

The line "gap" says that some changes may be unreported, as after a change of leader: scan PATH again.
Nothing is stored, so use dfs snapshot diff for the past. The command follows PATH when that is moved,
and fails when it is removed. With TLS, it needs a certificate of the role mount or admin.`,
		Example: "  dfs watch /shared/scans\n  dfs watch --json | jq --unbuffered 'select(.change == \"close-write\").path'",
	}
	asJSON := c.Flags().Bool("json", false, "print each change as a line of JSON")
	wait := new(time.Duration)
	durationVar(c.Flags(), wait, "wait", 30*time.Second, "how long to wait for a leader at the start")
	return withOptionalPath(operate(c, 1, wait, func(ctx context.Context, o *operator) error {
		w := watching{operator: o, messages: c.ErrOrStderr(), wait: *wait, asJSON: *asJSON}
		dir, err := parse.Path(o.operands[0])
		if err != nil {
			return usageError{err}
		}
		return w.runUntilSignal(ctx, path.Join("/", dir))
	}))
}

// watching is one run of dfs watch.
type watching struct {
	*operator
	messages io.Writer
	wait     time.Duration
	asJSON   bool
}

// subscribeWait is the time that a leader may take to subscribe and to resolve the path.
const subscribeWait = 5 * time.Second

// runUntilSignal does not wait for run, because no signal interrupts a write to a full pipe.
func (w watching) runUntilSignal(ctx context.Context, dir string) error {
	ended := make(chan error, 1)
	go func() { ended <- w.run(ctx, dir) }()
	select {
	case <-ctx.Done():
	case err := <-ended:
		if ctx.Err() == nil {
			return err
		}
	}
	return nil
}

func (w watching) run(ctx context.Context, dir string) error {
	nodes, err := cluster.Dial(w.target.Addrs, cluster.Options{Dialer: w.target.Dial})
	if err != nil {
		return err
	}
	defer nodes.Close()
	subscription := feedconn.Subscribe(nodes, feedconn.Options{Warn: func(text string) { w.say("warning: %s\n", text) }})
	defer subscription.Close()
	starting, cancel := context.WithTimeout(ctx, max(w.wait, subscribeWait))
	defer cancel()
	if err := subscription.Await(starting); errors.Is(err, errors.KindAccess) {
		return fmt.Errorf("dfs watch shows the names of all files, and %w", err)
	} else if err != nil {
		return err
	}
	top, err := subscription.Resolve(starting, dir)
	if errors.Is(err, errors.KindNotExist) {
		return fmt.Errorf("%w; PATH starts at the root of dfs, without a mount point", err)
	} else if err != nil {
		return err
	}
	w.say("watching %s\n", escape.Name(dir))
	return changes.Watch{Notices: subscription.Queue, Top: top, Locate: subscription.Locate, Report: w.print}.Run(ctx)
}

func (w watching) say(format, text string) {
	_, _ = io.WriteString(w.messages, escape.Sprintf(format, text)) // the changes matter, and have their own output
}

// changeRow is one line of dfs watch --json. A field that ends in Base64 has the exact bytes of a path that is not UTF-8.
type changeRow struct {
	Change     string `json:"change"`
	Type       string `json:"type,omitempty"`
	Path       string `json:"path,omitempty"`
	PathBase64 []byte `json:"path_base64,omitempty"`
	To         string `json:"to,omitempty"`
	ToBase64   []byte `json:"to_base64,omitempty"`
	Reason     string `json:"reason,omitempty"`
}

func (w watching) print(c changes.Change) error {
	if !w.asJSON {
		_, err := fmt.Fprintln(w.out, changeLine(c))
		return err
	}
	return json.NewEncoder(escape.JSONWriter{To: w.out}).Encode(changeRow{Change: c.Kind.String(), Type: fileTypes[c.Type],
		Path: c.Path, PathBase64: escape.BytesUnlessUTF8(c.Path),
		To: c.To, ToBase64: escape.BytesUnlessUTF8(c.To), Reason: c.Reason})
}

// changeLine separates its fields by tabs, which no escaped name contains.
func changeLine(c changes.Change) string {
	field := func(name string) string {
		if c.Type == syscall.S_IFDIR && name != "/" {
			name += "/"
		}
		return "\t" + escape.Name(name)
	}
	switch c.Kind {
	case feed.Gap:
		return "gap\t" + escape.Line(c.Reason)
	case feed.Move:
		return "move" + field(c.Path) + field(c.To)
	default:
		return c.Kind.String() + field(c.Path)
	}
}
