package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/vocab/quota"
)

func newQuotaCommand() *cobra.Command {
	c := &cobra.Command{Use: "quota", Short: "limit the size and the number of files of a directory",
		Example: "  dfs quota set /photos --size 500G\n  dfs quota ls"}
	wait := leaderGroup(c)
	ls := &cobra.Command{Use: "ls [CLUSTER]", Short: "list the quotas and their use",
		Example: "  dfs quota ls\n  dfs quota ls --json"}
	asJSON := ls.Flags().Bool("json", false, "print the quotas as JSON")
	rm := &cobra.Command{Use: "rm [CLUSTER] PATH", Short: "remove the quota of a directory, and keep its files",
		Example: "  dfs quota rm /photos"}
	c.AddCommand(newQuotaSetCommand(wait), operate(ls, 0, wait, query(asJSON, (*admin.Client).Quotas, printQuotas)),
		operate(rm, 1, wait, func(ctx context.Context, o *operator) error {
			path, err := rootedPath(rm, o.operands[0])
			if err != nil {
				return err
			}
			return o.changed("removed the quota of "+escape.Name(path))(nil, o.client.RemoveQuota(ctx, path))
		}))
	return c
}

func newQuotaSetCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "set [CLUSTER] PATH", Short: "set or change the quota of a directory",
		Long: `Limit a directory and all below it. PATH starts at the root of dfs. A limit that you leave out stays.
Existing files are counted in the background.`,
		Example: "  dfs quota set /photos --size 500G\n  dfs quota set /mail --size none --files 100000"}
	var limits admin.QuotaLimits
	c.Flags().Func("size", "the most space, as a `SIZE` such as 500G, or none", sizeLimitFlag(&limits.Bytes))
	c.Flags().Func("files", "the greatest number `N` of files and directories, or none",
		limitFlag(&limits.Files, 1, "a whole number from 1 on", func(text string) (int64, error) {
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil {
				return 0, errors.New("give a whole number from 1 on, in digits only")
			}
			return n, nil
		}))
	return operate(c, 1, wait, func(ctx context.Context, o *operator) error {
		path, err := rootedPath(c, o.operands[0])
		if err != nil {
			return err
		}
		if limits == (admin.QuotaLimits{}) {
			return usage(c, errors.New("nothing to set: give --size or --files"))
		}
		q, err := o.client.SetQuota(ctx, path, limits)
		if err == nil {
			printQuotas(o, []admin.Quota{q})
		}
		return err
	})
}

func sizeLimitFlag(target **uint64) func(string) error {
	return limitFlag(target, quota.BlockSize, "a size of 4K or more, such as 500G", parse.Quota)
}

// limitFlag parses a limit. It refuses 0, which could mean "nothing" as well as "no limit".
func limitFlag(target **uint64, least int64, wanted string, number func(string) (int64, error)) func(string) error {
	return func(text string) error {
		n, err := number(text)
		switch {
		case text == "none":
			n = 0
		case err != nil:
			return fmt.Errorf("%w, or none", err)
		case n < least:
			return fmt.Errorf("give %s, or none", wanted)
		}
		*target = new(uint64(n))
		return nil
	}
}

// rootedPath refuses a relative path, because "" and "." must not stand for all files.
func rootedPath(c *cobra.Command, operand string) (string, error) {
	path := strings.TrimPrefix(operand, "dfs:")
	if !strings.HasPrefix(path, "/") {
		return "", usage(c, fmt.Errorf("%q: give a path from the root of dfs, such as /vm", path))
	}
	return path, nil
}

func printQuotas(o *operator, list []admin.Quota) {
	table("PATH\tUSED\tSIZE\tFILES\tMAX FILES\tSTATE", func(q admin.Quota) string {
		size, files, state := "none", "none", "enforced"
		if q.LimitBytes > 0 {
			size = parse.SizeText(q.LimitBytes)
		}
		if q.LimitFiles > 0 {
			files = fmt.Sprint(q.LimitFiles)
		}
		if q.Counting {
			state = "counting"
		} else if q.LimitBytes > 0 && q.UsedBytes > q.LimitBytes || q.LimitFiles > 0 && q.UsedFiles > q.LimitFiles {
			state = "over its limit"
		}
		return fmt.Sprintf("%s\t%s\t%s\t%d\t%s\t%s",
			escape.Name(q.Name()), parse.SizeText(q.UsedBytes), size, q.UsedFiles, files, state)
	})(o, list)
}
