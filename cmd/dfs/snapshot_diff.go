package main

import (
	"bufio"
	"context"
	"encoding/json"
	stderrors "errors"
	"fmt"
	"io"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"dfs/fs/fsimage/diff"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/recovery/snaprestore"
)

func newSnapshotDiffCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{
		Use: "diff [CLUSTER] A [B] [PATH]", Short: "list the paths that differ between two snapshots",
		Long: `List the paths that were added (+), removed (-) or changed (M) from snapshot A to snapshot B.
Without B, compare with the current state. PATH begins with a slash, and limits the list.
Directories end with a slash. A rename shows as a removal and an addition.`,
		Example: "  dfs snapshot diff monday tuesday\n  dfs snapshot diff monday /photos\n  dfs snapshot diff --json before-cleanup",
	}
	asJSON := c.Flags().Bool("json", false, "print the differences as JSON")
	top := "/"
	withBoth := operate(c, 2, wait, func(ctx context.Context, o *operator) error {
		top = pathInCluster(c, o.target, top)
		out := bufio.NewWriter(o.out)
		printer := &diffPrinter{out: out, json: *asJSON}
		if err := o.diff(ctx, o.operands[0], o.operands[1], top, printer.print); err != nil {
			return stderrors.Join(err, out.Flush())
		}
		printer.end()
		return out.Flush()
	}).RunE
	c.Args = rangeArgs(1, 4)
	c.RunE = func(c *cobra.Command, args []string) error {
		if last := len(args) - 1; last > 0 && isRooted(args[last]) {
			top = strings.TrimPrefix(args[last], parse.PathPrefix)
			args = args[:last:last]
		}
		preset, _ := presetCluster(c)
		switch {
		case len(args) > 3:
			return tooManyArguments(c)
		case args[len(args)-1] == "":
			return usage(c, stderrors.New("a snapshot's name is empty"))
		case len(args) == 1, len(args) == 2 && preset == "" && !hasConfig(c) && isAddressList(args[0]):
			args = append(args, "") // the current state
		}
		return withBoth(c, args)
	}
	return c
}

func (o *operator) diff(ctx context.Context, from, to, top string, yield func(diff.Difference) error) error {
	source, err := o.cluster().OpenSnapshots(ctx)
	if err != nil {
		return err
	}
	defer source.Close()
	fromView, err := source.View(ctx, from)
	if err != nil {
		return err
	}
	to, release, err := o.cluster().NamedOrTemporary(ctx, to, "diff")
	if err != nil {
		return err
	}
	defer release()
	toView, err := source.View(ctx, to)
	if err != nil {
		return err
	}
	opt := diff.Options{Path: top, SameContents: snaprestore.ContentsComparer(source.Logical(), fromView, toView)}
	return diff.Diff(ctx, source.Reader, fromView, toView, opt, yield)
}

// diffRow is one element in the output of dfs snapshot diff --json.
type diffRow struct {
	Change diff.Kind `json:"change"`
	Type   string    `json:"type"`
	Path   string    `json:"path"`
	// PathBase64 has the exact bytes of a path that is not UTF-8.
	PathBase64 []byte `json:"path_base64,omitempty"`
}

// diffPrinter prints each difference as it comes, so that a long list takes no memory.
type diffPrinter struct {
	out   io.Writer
	json  bool
	count int
}

var (
	diffMarks = map[diff.Kind]string{diff.Added: "+", diff.Removed: "-", diff.Changed: "M"}
	fileTypes = map[uint32]string{
		syscall.S_IFREG: "file", syscall.S_IFDIR: "directory", syscall.S_IFLNK: "symlink", syscall.S_IFIFO: "fifo",
		syscall.S_IFSOCK: "socket", syscall.S_IFCHR: "character device", syscall.S_IFBLK: "block device",
	}
)

func (p *diffPrinter) print(d diff.Difference) error {
	if !p.json {
		if d.Type == syscall.S_IFDIR && d.Path != "/" {
			d.Path += "/"
		}
		_, err := fmt.Fprintf(p.out, "%s %s\n", diffMarks[d.Kind], escape.Name(d.Path))
		return err
	}
	row := diffRow{Change: d.Kind, Type: fileTypes[d.Type], Path: d.Path}
	row.PathBase64 = escape.BytesUnlessUTF8(d.Path)
	encoded, err := json.Marshal(row)
	if err != nil {
		return err
	}
	separator := ","
	if p.count++; p.count == 1 {
		separator = "["
	}
	_, err = fmt.Fprintf(p.out, "%s\n  %s", separator, escape.JSON(encoded))
	return err
}

// end completes the JSON array. The caller's Flush reports a failed write.
func (p *diffPrinter) end() {
	if p.json && p.count == 0 {
		_, _ = io.WriteString(p.out, "[]\n")
	} else if p.json {
		_, _ = io.WriteString(p.out, "\n]\n")
	}
}
