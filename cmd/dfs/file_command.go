package main

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/internal/client/fileconn"
	"dfs/internal/net/cluster"
	"dfs/posixclient"
)

// operands describes the arguments that follow the optional CLUSTER of a file command.
type operands struct {
	least    int
	variadic bool // there may be more
	local    bool // a path without dfs: is on this machine, so the command reads the prefix itself
}

// paths is exactly n paths in the cluster.
func paths(n int) operands { return operands{least: n} }

// fileCommand makes a command that uses files without a mount. run gets a connected client and the operands.
func fileCommand(use, short, example string, want operands, run func(*cobra.Command, *posixclient.Client, []string) error) *cobra.Command {
	return targetCommand(use, short, example, want,
		func(c *cobra.Command, _ *config.Target, client *posixclient.Client, args []string) error {
			return run(c, client, args)
		})
}

// targetCommand is fileCommand for a run that also needs the cluster's target.
func targetCommand(use, short, example string, want operands,
	run func(*cobra.Command, *config.Target, *posixclient.Client, []string) error,
) *cobra.Command {
	var wait time.Duration
	name, operandNames, _ := strings.Cut(use, " ")
	cmd := &cobra.Command{
		Use: strings.TrimSpace(name + " [CLUSTER] " + operandNames), Short: short, Example: example, Args: clusterAnd(want.least),
		RunE: func(c *cobra.Command, args []string) (err error) {
			addrs, args, err := want.take(c, args)
			if err != nil {
				return err
			}
			target, err := resolveTarget(c, addrs)
			if err != nil {
				return err
			}
			client, err := dialFiles(c.Context(), target, wait, c.Flags().Changed("wait"), fileconn.Unrestricted())
			if err != nil {
				return err
			}
			defer closing(&err, client.Close)
			for i, arg := range args {
				if !want.local {
					args[i] = pathFor(c, target, client, arg)
				} else if inDFS, isRemote := strings.CutPrefix(arg, parse.PathPrefix); isRemote {
					args[i] = parse.PathPrefix + pathFor(c, target, client, inDFS)
				}
			}
			return explainDenied(target, explainAddressAsPath(run(c, target, client, args)))
		},
	}
	if want.variadic {
		cmd.Args = leastArgs(want.least)
	}
	addClusterFlag(cmd.Flags())
	durationVar(cmd.Flags(), &wait, "wait", 30*time.Second, "how long to wait for a node to reply")
	return cmd
}

// take splits the arguments into the cluster's addresses and the operands.
func (o operands) take(c *cobra.Command, args []string) (addrs, rest []string, err error) {
	n := o.least
	if o.variadic {
		if n = len(args); n > o.least && o.isCluster(c, args) {
			n--
		}
	}
	if addrs, rest, err = takeCluster(c, args, n); err != nil || o.local {
		return addrs, rest, err
	}
	for i, arg := range rest {
		if rest[i], err = parse.Path(arg); err != nil {
			return nil, nil, usageError{err}
		}
	}
	return addrs, rest, nil
}

// isCluster decides whether the first of any number of arguments names the cluster. A file may be named like a host, so
// an argument that can be a path stays one if --cluster or the environment names another cluster.
//
// With a configuration, a bare name is a cluster only if it is a configured node or if an absolute path follows.
func (o operands) isCluster(c *cobra.Command, args []string) bool {
	arg := args[0]
	addrs, err := parse.Addresses(arg)
	isURL := strings.Contains(arg, "://")
	if err != nil || strings.HasPrefix(arg, parse.PathPrefix+"/") && !isURL { // dfs:/ also reads as the host "dfs"
		return false
	}
	preset, _ := presetCluster(c)
	if o.local {
		_, err := os.Lstat(arg)
		return err != nil && (preset == "" || isAddressList(arg))
	}
	if preset == "" && hasConfig(c) {
		return isURL || isAddressList(arg) || len(args) > 1 && isRooted(args[1]) || isConfiguredNode(c, addrs)
	}
	presetAddrs, _ := parse.Addresses(preset)
	return preset == "" || isURL || isAddressList(arg) && slices.EqualFunc(addrs, presetAddrs, parse.SameAddress)
}

func isRooted(path string) bool {
	return strings.HasPrefix(path, "/") || strings.HasPrefix(path, parse.PathPrefix)
}

// dialFiles connects as the calling user. Unknown host names end the wait at once, unless awaitNames is set.
func dialFiles(ctx context.Context, target *config.Target, wait time.Duration, awaitNames bool, connOpt fileconn.Options,
) (*posixclient.Client, error) {
	if creds := target.Credentials; creds != nil && creds.Identity().Role == pki.RoleShare {
		return nil, fmt.Errorf("the certificate of %s gives no access to files: it is for dfs serve accounts", creds.Identity())
	}
	opt := posixclient.Options{UID: uint32(os.Geteuid()), GID: uint32(os.Getegid()), Wait: wait}
	groups, err := os.Getgroups()
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		opt.Groups = append(opt.Groups, uint32(g))
	}
	mask := syscall.Umask(0)
	syscall.Umask(mask)
	opt.Umask = uint32(mask)

	dialing, stop := context.WithCancel(ctx)
	defer stop()
	unknown := make(chan error, 1)
	go func() { // beside the dial, so that a slow name server is waited for only once
		err := cluster.CheckHosts(dialing, target.Addrs)
		if unknown <- err; err != nil && !awaitNames {
			stop()
		}
	}()
	client, err := opt.Dial(dialing, target, connOpt)
	if err == nil {
		return client.WithContext(ctx), nil
	}
	stop()
	return nil, cmp.Or(<-unknown, err)
}

// explainDenied adds the usual cause to a permission error. The nodes do not report whom they take a client for.
func explainDenied(target *config.Target, err error) error {
	if !stderrors.Is(err, os.ErrPermission) {
		return err
	}
	if target.Credentials != nil {
		if id := target.Credentials.Identity(); id.Role == pki.RoleClient {
			return fmt.Errorf("%w; your certificate makes you uid %d, gid %d", err, id.UID, id.GID)
		}
		return err
	}
	ids := fmt.Sprint(os.Geteuid())
	if os.Getegid() != os.Geteuid() {
		ids += fmt.Sprint(",", os.Getegid())
	}
	return fmt.Errorf("%w; the nodes take you for the user nobody, unless they were started with --allow-ids %s (or all)", err, ids)
}

// explainAddressAsPath adds advice when a missing file is named like a cluster.
func explainAddressAsPath(err error) error {
	var failed *os.PathError
	if stderrors.As(err, &failed) && stderrors.Is(err, os.ErrNotExist) && isAddressList(failed.Path) {
		return fmt.Errorf("%w; if that is a cluster, write -c %s", err, failed.Path)
	}
	return err
}

// untilStopped runs f, which may block on input, and stops waiting for f when a signal ends ctx.
func untilStopped(ctx context.Context, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return errors.New(errors.KindInterrupted, "interrupted")
	}
}

// closing calls closeFunc and keeps the first error.
func closing(err *error, closeFunc func() error) { *err = cmp.Or(*err, closeFunc()) }
