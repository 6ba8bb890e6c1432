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

	"dfs/host/setup"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/client/config"
	"dfs/node"
)

// newRecoverCommand makes dfs node recover: it works on a data directory, not on a cluster.
func newRecoverCommand() *cobra.Command {
	var data string
	var yes, cutLog, acceptsOldStore bool
	var fillFrom []string
	c := &cobra.Command{
		Use: "recover [--data DIR]", Short: "rebuild the cluster from one node after most disks are lost", Args: noArgs,
		Long: `Make a stopped node the only member of a new cluster, with all its data. Use this only if most nodes have
lost their data permanently. Writes that never reached this node are lost, even acknowledged ones.
The command shows the node's newest log entry, and asks for confirmation. The old nodes cannot rejoin.

If several data directories survive, run the command on each without confirming. Recover the one whose newest
log entry has the highest term. Among equal terms, choose the highest entry number.

--cut-log is for a cluster that cannot start because its logs are damaged. It keeps the log up to the first
entry that is missing or cannot be applied, shows what that gives up, and moves the old log aside.
Give it the other members' logs with --fill-from: if they have the missing entries, nothing is lost.
On a lone box whose standby is newer, it refuses, and prints the command that takes that standby.`,
		Example: "  dfs node recover --data /srv/dfs        # asks for confirmation\n  dfs node recover --data /srv/dfs --yes\n" +
			"  dfs node recover --cut-log --fill-from /mnt/box2 --fill-from /mnt/box3",
		RunE: func(c *cobra.Command, _ []string) error {
			if len(fillFrom) > 0 && !cutLog {
				return usageError{fmt.Errorf("--fill-from needs --cut-log")}
			}
			if data == "" {
				if configured, err := config.Find(configDir(c)); err != nil {
					return err
				} else if configured != nil {
					data = configured.DataDir()
				}
			}
			if data == "" {
				return usageError{fmt.Errorf("--data is needed: the data directory of the stopped node\n%s",
					setup.AdoptAdvice("DIR"))}
			}
			data, err := vault.At(data).Data()
			if err != nil {
				return err
			}
			r := recovery{data: data, configDir: configDir(c), yes: yes, acceptsOldStore: acceptsOldStore,
				in: c.InOrStdin(), out: c.OutOrStdout(),
				log: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))}
			if cutLog {
				err = r.cutLog(c.Context(), fillFrom)
			} else {
				err = r.keepLog(c.Context())
			}
			return cmp.Or(err, setup.ReturnToOwner(data))
		},
	}
	c.Flags().StringVar(&data, "data", "", "the data directory of the stopped node (default: the configured one)")
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	c.Flags().BoolVar(&cutLog, "cut-log", false, "give up the log from its first damaged entry on")
	c.Flags().BoolVar(&acceptsOldStore, "accept-old-store", false, "cut the log although a standby is newer")
	c.Flags().StringArrayVar(&fillFrom, "fill-from", nil,
		"take missing entries from another member's data directory `DIR`; may be repeated")
	return c
}

// recovery is one run of dfs node recover.
type recovery struct {
	data, configDir string
	yes             bool
	acceptsOldStore bool
	in              io.Reader
	out             io.Writer
	log             *slog.Logger
}

// keepLog recovers a node whose log is sound.
func (r *recovery) keepLog(ctx context.Context) (err error) {
	s, err := node.OpenSurvivor(r.data, r.log)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, s.Close()) }()
	if err := r.confirm(ctx, string(s.Node), survivorText(s, r.data)); err != nil {
		return err
	}
	cluster, err := s.Recover()
	if err != nil {
		return err
	}
	_, err = io.WriteString(r.out, recoveredText(string(s.Node), cluster))
	return err
}

// confirm shows the consequences of recovering the node id, and fails unless the user accepts them.
func (r *recovery) confirm(ctx context.Context, id, consequences string) error {
	if _, err := io.WriteString(r.out, consequences+survivingKeysText(r.configDir, id)); err != nil || r.yes {
		return err
	}
	if f, ok := r.in.(*os.File); ok && !term.IsTerminal(int(f.Fd())) {
		return usageError{errors.New(errors.KindInvalid, "nothing was changed: without a terminal to ask on, --yes is needed")}
	}
	if _, err := fmt.Fprintf(r.out, "\nGo on? Type the node's id (%s): ", id); err != nil {
		return err
	}
	var answer string
	err := untilStopped(ctx, func() (err error) {
		answer, err = bufio.NewReader(r.in).ReadString('\n')
		return err
	})
	if err != nil && err != io.EOF || strings.TrimSpace(answer) != id {
		return errors.New(errors.KindInvalid, "nothing was changed")
	}
	return nil
}

// recoveredText lists the steps after a recovery.
func recoveredText(id, cluster string) string {
	return fmt.Sprintf(`
Node %s is the one member of the new cluster %s.
  1. start it as before; what the mounts of before had open is free when their lease is over (10 s);
     if its configuration is lost, dfs node adopt --data DIR starts it
  2. dfs fsck; mount again (the mounts of before belong to the old cluster)
  3. add two nodes, with empty data directories: dfs join (with a token from dfs token create --role node);
     in a plain cluster, dfs server --id NEW --join …, then dfs node add NEW HOST:PORT;
     on a former member, first move its configuration (/etc/dfs) aside too, because its keys are revoked
With a pool, restart each storage node, and give the new nodes the surviving pool disks (--disk DIR) before
dfs fsck. The pool frees nothing until that check passes, or until dfs pool resume.
`, id, cluster)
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
