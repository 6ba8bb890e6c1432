package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/host/setup"
	"dfs/internal/base/advice"
	"dfs/internal/base/escape"
	"dfs/internal/client/config"
)

// The commands that look after a cluster. Package admin does their work.

// operator is one run of such a command.
type operator struct {
	client   *admin.Client
	target   *config.Target
	plain    advice.Cluster // completes suggested commands
	operands []string       // the arguments after CLUSTER
	out      io.Writer
	progress *stepLine
	printErr error // of the first failed printf
}

// action is the body of such a command.
type action func(context.Context, *operator) error

func newOperator(c *cobra.Command) *operator {
	return &operator{out: c.OutOrStdout(), progress: newStepLine(c.ErrOrStderr()), plain: plainCluster(c)}
}

func (o *operator) run(ctx context.Context, operands []string, body action) error {
	defer o.progress.end()
	o.operands = operands
	err := body(ctx, o)
	return cmp.Or(err, o.printErr)
}

// operate completes a command that takes [CLUSTER] and n operands. leaderWait may be nil.
func operate(c *cobra.Command, n int, leaderWait *time.Duration, run action) *cobra.Command {
	addClusterFlag(c.Flags())
	c.Args = clusterAnd(n)
	c.RunE = func(c *cobra.Command, args []string) error {
		target, operands, err := takeTarget(c, args, n)
		if err != nil {
			return err
		}
		defer target.Follow()()
		opt := admin.Options{Dial: target.Dial}
		if leaderWait != nil {
			opt.LeaderWait = max(*leaderWait, time.Nanosecond) // 0 would be the default
		}
		client, err := admin.Dial(c.Context(), target.Addrs, opt)
		if err != nil {
			return err
		}
		defer client.Close()
		for i, operand := range operands {
			if slices.Contains(pathsOfDFS(c, nil), operand) {
				operands[i] = pathInCluster(c, target, operand)
			}
		}
		o := newOperator(c)
		o.client, o.target = client, target
		err = o.run(c.Context(), operands, run)
		if leaderWait == nil {
			return err
		}
		return setup.ExplainOutage(c.Context(), err, target.Config)
	}
	return c
}

func (o *operator) usesTLS() bool { return o.target != nil && o.target.Config != nil }

// printf writes a result. Names and the nodes' texts are escaped, so only the format can begin a line.
// The commands that the format suggests get -c. Arguments may be users' text, so pass advice in one through o.plain.
func (o *operator) printf(format string, args ...any) {
	if false {
		_ = fmt.Sprintf(format, args...) // makes go vet check the callers' formats
	}
	o.printLines(escape.Sprintf(o.plain.CompleteFormat(format), args...))
}

// printLines writes a text whose newlines are meant, and escapes the other control characters.
func (o *operator) printLines(text string) {
	o.progress.end()
	_, err := io.WriteString(o.out, escape.Text(text))
	o.printErr = cmp.Or(o.printErr, err)
}

func newScrubCommand() *cobra.Command {
	var node string
	c := &cobra.Command{
		Use: "scrub [CLUSTER]", Short: "check every block of every node and pool disk, and repair what is damaged",
		Example: "  dfs scrub 127.0.0.1:7470\n  dfs scrub --node b 127.0.0.1:7470",
	}
	c.Flags().StringVar(&node, "node", "", "scrub only this node")
	return operate(c, 0, nil, func(ctx context.Context, o *operator) error {
		pooled, poolErr := o.nodesToScrub(ctx, node)
		if node != "" && len(pooled) == 1 && pooled[0].Storage {
			return o.scrubDisks(ctx, pooled)
		}
		_, err := o.client.Scrub(ctx, node, func(r admin.ScrubReport) {
			if r.Done {
				o.printf("node %s: %d chunks checked, %d bad blocks, %d repaired\n", r.Node, r.Chunks, r.Bad, r.Repaired)
			} else {
				o.progress.show("checking node %s: %d chunks so far, %d bad blocks, %d repaired", r.Node, r.Chunks, r.Bad, r.Repaired)
			}
		})
		return cmp.Or(err, o.scrubDisks(ctx, pooled), poolErr)
	})
}

// leaderGroup completes a command whose subcommands ask the leader, and returns their --wait.
func leaderGroup(c *cobra.Command) *time.Duration {
	c.Args = noArgs
	c.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
	wait := new(time.Duration)
	addClusterFlag(c.PersistentFlags())
	durationVar(c.PersistentFlags(), wait, "wait", 30*time.Second, "how long to wait for a leader")
	return wait
}

// query returns the body of a command that makes one call, and prints the result as JSON or with show.
func query[T any](asJSON *bool, call func(*admin.Client, context.Context) (T, error), show func(*operator, T)) action {
	return func(ctx context.Context, o *operator) error {
		result, err := call(o.client, ctx)
		if err != nil {
			return err
		}
		if *asJSON {
			return o.printJSON(result)
		}
		show(o, result)
		return nil
	}
}

// table returns a function for query that prints one row for each item.
func table[T any](header string, row func(T) string) func(*operator, []T) {
	return func(o *operator, items []T) {
		rows := []string{header}
		for _, item := range items {
			rows = append(rows, row(item))
		}
		o.printTable(rows)
	}
}

// printTable aligns rows whose cells are separated by tabs.
func (o *operator) printTable(rows []string) {
	var table strings.Builder
	w := tabwriter.NewWriter(&table, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(w, strings.ReplaceAll(escape.Text(row), "\n", `\n`))
	}
	o.printErr = cmp.Or(o.printErr, w.Flush())
	o.printLines(table.String())
}

// printJSON writes a result as indented JSON.
func (o *operator) printJSON(result any) error {
	o.progress.end()
	e := json.NewEncoder(escape.JSONWriter{To: o.out})
	e.SetIndent("", "  ")
	return e.Encode(result)
}
