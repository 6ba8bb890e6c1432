package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dfs/internal/base/parse"
	"dfs/internal/net/transport"
)

// parsedValue is a flag whose text a function of package parse reads.
type parsedValue[T any] struct {
	target   *T
	parse    func(string) (T, error)
	typeName string
	text     string // as typed, or the default
}

func (v *parsedValue[T]) String() string { return v.text }
func (v *parsedValue[T]) Type() string   { return v.typeName }

func (v *parsedValue[T]) Set(text string) error {
	value, err := v.parse(text)
	if err == nil {
		*v.target, v.text = value, text
	}
	return err
}

// durationVar defines a flag that takes 30, 500ms, 1min or 1d.
func durationVar(flags *pflag.FlagSet, target *time.Duration, name string, value time.Duration, usage string) {
	*target = value
	text := "0" // which --help leaves out
	if value != 0 {
		text = value.String()
	}
	flags.Var(&parsedValue[time.Duration]{target, parse.Duration, "duration", text}, name, usage)
}

// sizeVar defines a flag that takes 4096, 256M or 1.5G. An empty value, as default or as argument, is 0.
func sizeVar(flags *pflag.FlagSet, target *int64, name, value, usage string) {
	v := &parsedValue[int64]{target: target, typeName: "size", parse: func(text string) (int64, error) {
		if text == "" && value == "" {
			return 0, nil
		}
		return parse.Size(text)
	}}
	if err := v.Set(value); err != nil {
		panic(fmt.Sprintf("the default of --%s: %v", name, err))
	}
	flags.Var(v, name, usage)
}

// offsetVar defines a flag for a position or length in a file. It takes a size, or an integer as Go writes it (0x200, -1).
func offsetVar(flags *pflag.FlagSet, target *int64, name string, value int64, usage string) {
	*target = value
	flags.Var(&parsedValue[int64]{target: target, typeName: "size", parse: func(text string) (int64, error) {
		if n, err := strconv.ParseInt(text, 0, 64); err == nil {
			return n, nil
		}
		return parse.Size(text)
	}}, name, usage)
}

// clusterVariable names the cluster for commands that are not given one.
const clusterVariable = "DFS_CLUSTER"

// addClusterFlag defines -c, --cluster and --config, which takeTarget reads.
func addClusterFlag(flags *pflag.FlagSet) {
	flags.StringP("cluster", "c", "", "the nodes' addresses, host[:port],host[:port],… (default $"+clusterVariable+", or the configured ones)")
	addConfigFlag(flags)
}

// clusterAnd accepts an optional CLUSTER argument followed by n operands.
func clusterAnd(n int) cobra.PositionalArgs { return rangeArgs(n, n+1) }

// takeCluster returns the cluster's addresses and the command's n operands. The cluster is the argument before the
// operands if there is one, else --cluster, else $DFS_CLUSTER. If only a configuration names it, addrs is nil.
func takeCluster(c *cobra.Command, args []string, n int) (addrs, operands []string, err error) {
	addrs, operands, err = splitCluster(c, args, n)
	if err != nil || len(args) <= n || namesCluster(c, args[0]) {
		return addrs, operands, err
	}
	waitsForName := c.Flags().Changed("wait")
	if !waitsForName && !isHost(c, args[0]) {
		return nil, nil, surplusArgument(c, fmt.Sprintf("%q is one argument too many, because no host has that name", args[0]))
	}
	return addrs, operands, nil
}

// hostWordWait is how long a name server may take to say that a word such as "restore" is a host.
const hostWordWait = 2 * time.Second

// isHost reports whether a word without a port is a configured node, or resolves.
func isHost(c *cobra.Command, word string) bool {
	addrs, err := parse.Addresses(word)
	if err != nil {
		return false
	}
	if isConfiguredNode(c, addrs) {
		return true
	}
	ctx, cancel := context.WithTimeout(c.Context(), hostWordWait)
	defer cancel()
	host, _ := parse.HostPort(addrs[0])
	_, err = transport.Resolve(ctx, host)
	return err == nil
}

// splitCluster is takeCluster without a look at the name servers.
func splitCluster(c *cobra.Command, args []string, n int) (addrs, operands []string, err error) {
	text, byFlag := presetCluster(c)
	configured := text == "" && hasConfig(c)
	if len(args) <= n {
		addrs, err = clusterAddrs(text)
		switch {
		case text == "" && len(args) > 0 && isAddressList(args[0]) && !strings.Contains(args[0], "/"):
			err = usage(c, fmt.Errorf("an argument is missing after the cluster %s", args[0]))
		case configured:
			err = nil
		case text != "" && !byFlag && err != nil:
			err = fmt.Errorf("$%s: %w", clusterVariable, err)
		}
		return addrs, args, err
	}
	if addrs, err = clusterAddrs(args[0]); err != nil {
		if n > 0 && !resemblesAddress(args[0]) {
			err = tooManyArguments(c)
		} else if n > 0 {
			err = usage(c, fmt.Errorf("the first of %d arguments must be the cluster, but %w", len(args), err))
		}
		return nil, nil, err
	}
	switch preset, _ := parse.Addresses(text); {
	case text == "" && !configured || slices.EqualFunc(addrs, preset, parse.SameAddress):
	case byFlag && !configured:
		return nil, nil, usage(c, fmt.Errorf("both --cluster %q and the argument %q name a cluster: give one", text, args[0]))
	case n > 0 && !isAddressList(args[0]) && !strings.Contains(args[1], "/"):
		// "dfs node remove b c" must not remove c from whichever cluster the host b belongs to.
		other := "$" + clusterVariable
		if configured {
			other = "the configured one"
		}
		return nil, nil, surplusArgument(c, fmt.Sprintf(
			"%q is one argument too many, or a cluster other than %s: for a cluster write -c %s", args[0], other, args[0]))
	}
	return addrs, args[1:], nil
}

// namesCluster reports whether the first of several arguments is the cluster, in a command with any number of operands.
func namesCluster(c *cobra.Command, arg string) bool {
	text, _ := presetCluster(c)
	preset, _ := parse.Addresses(text)
	addrs, err := parse.Addresses(arg)
	return text == "" && !hasConfig(c) || isAddressList(arg) || err == nil && slices.EqualFunc(addrs, preset, parse.SameAddress)
}

// presetCluster returns the text of --cluster if the flag was given, else that of $DFS_CLUSTER.
func presetCluster(c *cobra.Command) (text string, byFlag bool) {
	if f := c.Flag("cluster"); f != nil && f.Changed {
		return f.Value.String(), true
	}
	return os.Getenv(clusterVariable), false
}

// isAddressList reports whether arg is a list of addresses and more than a bare name.
func isAddressList(arg string) bool {
	_, err := parse.Addresses(arg)
	return err == nil && strings.ContainsAny(arg, ":,")
}

// resemblesAddress reports whether arg, which is no valid address, was probably meant as one.
func resemblesAddress(arg string) bool {
	return strings.Contains(arg, "://") || !isRooted(arg) && strings.ContainsAny(arg, ":,")
}

// clusterAddrs parses a list of node addresses from the command line.
func clusterAddrs(text string) ([]string, error) {
	if text == "" {
		return nil, usageError{fmt.Errorf("no cluster given: use --cluster host:port,… or set %s, or run dfs login", clusterVariable)}
	}
	addrs, err := parse.Addresses(text)
	if err != nil {
		return nil, usageError{err}
	}
	return addrs, nil
}
