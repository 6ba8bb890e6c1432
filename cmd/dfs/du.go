package main

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"dfs/backup/online"
	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/recovery/diskuse"
	"dfs/wal"
)

// The defaults of dfs du, which the console shares.
const duDepth, duTop = 2, 20

// duRow is one element in the output of dfs du --json.
type duRow struct {
	Path string `json:"path"`
	// PathBase64 has the exact bytes of a path that is not UTF-8.
	PathBase64 []byte `json:"path_base64,omitempty"`
	Bytes      uint64 `json:"bytes"`
	HeldBytes  uint64 `json:"held_bytes"`
	Files      int64  `json:"files"`
	Removed    bool   `json:"removed"`
}

func newDuCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "du [CLUSTER] [PATH]", Short: "show the largest directories, and what snapshots hold beside them",
		Long: `Show PATH and the largest directories below it. PATH starts at the root of the file system, which is
the default. SIZE is the space of the current files, with 4 KiB for each inode. SNAPSHOTS is the
space of overwritten and removed files that snapshots still hold. Neither counts copies.`,
		Example: "  dfs du\n  dfs du --depth 1 --top 5 /home",
	}
	depth := c.Flags().Uint("depth", duDepth, "show directories down to `N` levels below PATH")
	top := c.Flags().Uint("top", duTop, "show the `N` largest directories below PATH; 0 shows all")
	asJSON := c.Flags().Bool("json", false, "print the directories as JSON")
	return withOptionalPath(operate(c, 1, nil, func(ctx context.Context, o *operator) error {
		source, err := o.cluster().OpenSnapshots(ctx)
		if err != nil {
			return err
		}
		defer source.Close()
		return o.withCurrentView(ctx, source, "du", func(now blockstore.View) error {
			dirs, err := diskuse.Directories(ctx, source.Logical(), o.operands[0], now)
			if err != nil {
				return err
			}
			rows := largestDirs(dirs, *depth, *top)
			if *asJSON {
				return o.printJSON(rows)
			}
			table("SIZE\tSNAPSHOTS\tFILES\tPATH", duRow.text)(o, rows)
			return nil
		})
	}))
}

// withOptionalPath lets a command from operate leave out its one operand, which is then the root.
func withOptionalPath(c *cobra.Command) *cobra.Command {
	withPath := c.RunE
	c.Args = rangeArgs(0, 2)
	c.RunE = func(c *cobra.Command, args []string) error {
		switch {
		case len(args) > 0 && args[len(args)-1] == "":
			return usage(c, stderrors.New("PATH is empty"))
		case len(args) == 0, len(args) == 1 && !hasPathSlash(args[0]) && namesCluster(c, args[0]):
			args = append(args, "/")
		}
		return withPath(c, args)
	}
	return c
}

// hasPathSlash ignores the slashes of an address such as dfs://boxa.
func hasPathSlash(arg string) bool {
	return strings.Contains(strings.ReplaceAll(arg, "dfs://", ""), "/")
}

// largestDirs keeps dirs[0] in front.
func largestDirs(dirs []*diskuse.Dir, depth, top uint) (rows []duRow) {
	dirs = slices.DeleteFunc(dirs, func(d *diskuse.Dir) bool { return uint(d.Depth) > depth })
	slices.SortStableFunc(dirs[1:], func(a, b *diskuse.Dir) int {
		return cmp.Or(cmp.Compare(b.Size+b.Held, a.Size+a.Held), cmp.Compare(a.Name, b.Name))
	})
	if top > 0 && top < uint(len(dirs)) {
		dirs = dirs[:top+1]
	}
	for _, d := range dirs {
		row := duRow{Path: d.Path(), Bytes: uint64(d.Size) * wal.BlockSize, HeldBytes: uint64(d.Held) * wal.BlockSize,
			Files: d.Files, Removed: d.Removed}
		row.PathBase64 = escape.BytesUnlessUTF8(row.Path)
		rows = append(rows, row)
	}
	return rows
}

func (r duRow) text() string {
	files := fmt.Sprint(r.Files)
	if r.Removed {
		files = "removed"
	}
	return fmt.Sprintf("%s\t%s\t%s\t%s", parse.SizeText(r.Bytes), parse.SizeText(r.HeldBytes), files, escape.Name(r.Path))
}

// withCurrentView calls measure with a temporary snapshot, or with the live view if the cluster takes no snapshot.
func (o *operator) withCurrentView(ctx context.Context, source *online.Snapshots, purpose string,
	measure func(blockstore.View) error,
) error {
	now := blockstore.Live
	if taken, release, err := o.client.TemporarySnapshot(ctx, purpose); err == nil {
		defer release()
		if now, err = source.View(ctx, taken.Name); err != nil {
			return err
		}
	} else if _, listErr := source.Logical().Snapshots(ctx); listErr != nil {
		return err
	} else {
		o.notice(fmt.Sprintf("no snapshot could be taken (%v), so the figures are exact only if nothing writes", err))
	}
	err := measure(now)
	if errors.Is(err, errors.KindStale) {
		return errors.New(errors.KindStale, "a snapshot was removed during the count; run the command again")
	}
	return err
}
