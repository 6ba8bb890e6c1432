package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/client/config"
	"dfs/internal/node"
	"dfs/internal/ops/setup"
)

// newRecoverCommand makes dfs node recover: it works on a data directory, not on a cluster.
func newRecoverCommand() *cobra.Command {
	var data string
	var yes bool
	c := &cobra.Command{
		Use: "recover [--data DIR]", Short: "rebuild the cluster from one node after most disks are lost", Args: noArgs,
		Long: `Make a stopped node the only member of a new cluster, with all its data. Use this only if most nodes have
lost their data permanently. Writes that never reached this node are lost, even acknowledged ones.
The command shows the node's newest log entry, and asks for confirmation. The old nodes cannot rejoin.

If several data directories survive, run the command on each without confirming. Recover the one whose newest
log entry has the highest term. Among equal terms, choose the highest entry number.`,
		Example: "  dfs node recover --data /srv/dfs        # asks for confirmation\n  dfs node recover --data /srv/dfs --yes",
		RunE: func(c *cobra.Command, _ []string) error {
			if data == "" {
				if configured, err := config.Find(configDir(c)); err != nil {
					return err
				} else if configured != nil {
					data = configured.ServerValue("data")
				}
			}
			if data == "" {
				return usageError{fmt.Errorf("--data is needed: the data directory of the stopped node")}
			}
			data, err := vault.At(data).Data()
			if err != nil {
				return err
			}
			err = recoverNode(c.Context(), data, configDir(c), yes, c.InOrStdin(), c.OutOrStdout())
			return cmp.Or(err, setup.ReturnToOwner(data))
		},
	}
	c.Flags().StringVar(&data, "data", "", "the data directory of the stopped node (default: the configured one)")
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return c
}

func recoverNode(ctx context.Context, data, configDir string, yes bool, in io.Reader, out io.Writer) (err error) {
	s, err := node.OpenSurvivor(data, slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})))
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, s.Close()) }()
	if _, err := io.WriteString(out, survivorText(s, data)+survivingKeysText(configDir, string(s.Node))); err != nil {
		return err
	}
	if !yes {
		if f, ok := in.(*os.File); ok && !term.IsTerminal(int(f.Fd())) {
			return usageError{errors.New(errors.KindInvalid, "nothing was changed: without a terminal to ask on, --yes is needed")}
		}
		if _, err := fmt.Fprintf(out, "\nGo on? Type the node's id (%s): ", s.Node); err != nil {
			return err
		}
		var answer string
		err := untilStopped(ctx, func() (err error) {
			answer, err = bufio.NewReader(in).ReadString('\n')
			return err
		})
		if err != nil && err != io.EOF || strings.TrimSpace(answer) != string(s.Node) {
			return errors.New(errors.KindInvalid, "nothing was changed")
		}
	}
	cluster, err := s.Recover()
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, `
Node %s is the one member of the new cluster %s.
  1. start it as before; what the mounts of before had open is free when their lease is over (10 s)
  2. dfs fsck; mount again (the mounts of before belong to the old cluster)
  3. add two nodes, with empty data directories: dfs join TOKEN (from dfs token create --role node);
     in a plain cluster, dfs server --id NEW --join …, then dfs node add NEW HOST:PORT
With a pool, restart each storage node, and give the new nodes the surviving pool disks (--disk DIR) before
dfs fsck. The pool frees nothing until that check passes, or until dfs pool resume.
`, s.Node, cluster)
	return err
}

// survivorText tells what a recovery from here keeps, and what it may lose.
func survivorText(s *node.Survivor, data string) string {
	var b strings.Builder
	var others []string
	fmt.Fprintf(&b, "%s is the data directory of node %s of cluster %s\n", escape.Line(data), s.Node, s.Cluster)
	for _, m := range s.Members {
		kind := "votes"
		if !m.Voter {
			kind = "a copy that does not vote"
		}
		if m.Self {
			kind += ", this one"
		} else {
			others = append(others, string(m.ID))
		}
		fmt.Fprintf(&b, "  member %-12s %-21s %s\n", m.ID, m.Address, kind)
	}
	written := ""
	if !s.LastTime.IsZero() {
		written = ", written at " + s.LastTime.UTC().Format(time.RFC3339) + " by its leader's clock"
	}
	fmt.Fprintf(&b, "  newest log entry   %d of term %d%s\n  surely committed   up to %d (the last checkpoint); what follows may have been, and is kept, too\n",
		s.LastIndex, s.LastTerm, written, s.Checkpoint)
	fmt.Fprintf(&b, `
Kept:  everything up to entry %d.
Lost:  everything that the others (%s) acknowledged after entry %d without this node. Whether there is
       any cannot be seen from here. If one of their disks can still be read, look there first.
After: node %s alone is a new cluster. The others must never run again with the data they have; as long
       as a majority of them can, do not recover: start them.
`, s.LastIndex, strings.Join(others, ", "), s.LastIndex, s.Node)
	return b.String()
}
