package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/host/setup"
	"dfs/host/systemd"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/token"
	"dfs/internal/auth/vault"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
)

// The commands that make a machine part of a cluster. Package setup does their work.

func newAdoptDiskCommand() *cobra.Command {
	return &cobra.Command{
		Use: "adopt-disk", Short: "give a new data disk to the node's user; dfs.service runs this", Hidden: true,
		Args: noArgs, RunE: func(c *cobra.Command, _ []string) error { return setup.AdoptDisk(c.Context()) },
	}
}

func newStartNodeCommand() *cobra.Command {
	return &cobra.Command{
		Use: "start-node", Short: "start the node unless it runs, and wait for its disks; dfs setup runs this", Hidden: true,
		Args: noArgs, RunE: func(c *cobra.Command, _ []string) error { return setup.Start(c.Context()) },
	}
}

func newRefreshSandboxCommand() *cobra.Command {
	return &cobra.Command{
		Use: "refresh-sandbox", Short: "hide the node's directories, and keep dead disks out of its unit; dfs-sandbox.service runs this", Hidden: true,
		Args: noArgs, RunE: func(c *cobra.Command, _ []string) error {
			log := slog.New(slog.NewTextHandler(c.ErrOrStderr(), nil))
			var hiding sync.WaitGroup // beside the refresh, so that the waits for a hanging disk do not add up
			defer hiding.Wait()
			hiding.Go(func() { setup.HideDirs(log) })
			return systemd.RefreshSandbox(c.Context(), log)
		},
	}
}

func addDirToWriteFlag(c *cobra.Command) {
	c.Flags().String("config", "", "the configuration `DIR` to write (default $"+config.Variable+", else "+config.SystemDir+
		" for root and ~/.config/dfs for others)")
}

// addNodeFlags defines the flags of init and join. They fill in opt before the command runs.
func addNodeFlags(c *cobra.Command, opt *setup.NodeOptions) {
	opt.CapacityDrop = warnOfCapacityDrop(c)
	c.Flags().StringVar(&opt.ID, "id", "", "this node's name in the cluster (default: the host name)")
	addAdmitFlag(c, &opt.AllowUnencrypted)
	addAvoidLeadingFlag(c, &opt.AvoidLeading)
	addPlaceFlags(c, opt)
}

// addPlaceFlags defines those of addNodeFlags that also suit an existing store.
func addPlaceFlags(c *cobra.Command, opt *setup.NodeOptions) {
	addDirToWriteFlag(c)
	c.Flags().StringVar(&opt.Data, "data", "", "the data `DIR` (default: /var/lib/dfs/node, ~/.local/share/dfs/node, or data below --config)")
	c.Flags().StringVar(&opt.Listen, "listen", "", "`HOST:PORT` to listen on (default: every interface, port 7470)")
	c.Flags().StringVar(&opt.Advertise, "advertise", "", "`HOST:PORT` at which others reach this node (default: --listen, or this machine's main address)")
	addDiskFlag(c, &opt.Disks)
	c.Flags().BoolVar(&opt.AllowTmpfs, "allow-tmpfs", false, "accept a data directory or a pool disk in memory, which a reboot erases")
	c.Flags().BoolVar(&opt.NoStart, "no-start", false, "write the configuration, but do not start the service")
	c.PreRunE = func(c *cobra.Command, _ []string) (err error) {
		if opt.Disks, err = setup.DiskPaths(opt.Disks); err != nil {
			return usage(c, err)
		}
		opt.ConfigDir, err = config.DirToWrite(configDir(c))
		return err
	}
}

func newInitCommand() *cobra.Command {
	var opt setup.NodeOptions
	var from string
	var encrypt bool
	c := &cobra.Command{
		Use: "init", Short: "make this machine the first node of a new, private cluster", Args: noArgs,
		Long: `Make a new cluster with a certificate authority of its own, write this machine's configuration, and start the
service. One box is enough; the output also has the line that adds two more. dfs setup runs this command for you.

The cluster takes a snapshot each hour. With --disk, it keeps large files in a pool with parity, as soon as this box
has two disks or a second box has one. dfs pool enable chooses other settings.

With --encrypt, the stores and pool disks of all nodes are encrypted. That needs ext4. The command prints the recovery key.

To keep the data of a lone box that was reinstalled, use dfs node adopt instead.

Without systemd, or with a --config other than /etc/dfs, the output says how to start the node.`,
		Example: "  dfs init\n  dfs init --data /srv/dfs --listen 10.0.0.1\n  dfs init --config ./a --listen 127.0.0.1:7471 --no-start",
		RunE: func(c *cobra.Command, _ []string) error {
			switch {
			case opt.AllowUnencrypted && !encrypt:
				return usage(c, fmt.Errorf("%s needs --encrypt", vault.AdmitFlag))
			case opt.Recipient != "" && !encrypt:
				return usage(c, fmt.Errorf("--recipient needs --encrypt"))
			case from != "" && encrypt:
				return usage(c, fmt.Errorf("--from keeps the data as it is: leave out --encrypt, and run dfs encryption enable later"))
			case from != "":
				return runInstall(c, from, opt)
			case encrypt:
				opt.ShowRecoveryKey = func(key string) error { return showRecoveryKey(c, key) }
			}
			warning := usedDisksWarning(opt.Disks)
			node, tokens, err := setup.Init(c.Context(), opt)
			if err != nil {
				return err
			}
			next := "For more nodes, make a token for each: dfs token create --role node\n"
			if len(tokens) > 0 {
				next = joinText(tokens, node, opt)
			}
			if encrypt {
				next = loneMemberNote + next
			}
			return say(c, "This machine is the first node of a new cluster.\n"+nodeText(node)+
				loneBoxText(c, node.Config.Dir)+next+
				"For a machine that only mounts, make a token for dfs login: dfs token create --role mount"+configArgument(c)+"\n"+warning)
		},
	}
	addNodeFlags(c, &opt)
	c.Flags().BoolVar(&encrypt, "encrypt", false, "encrypt the stores and pool disks of this cluster")
	c.Flags().StringVar(&opt.Recipient, "recipient", "", "with --encrypt, the public `KEY` of a recovery key that you have already")
	c.Flags().StringVar(&from, "from", "", "move a plain node to TLS: install the `DIR` that dfs secure wrote for the node in --data")
	return c
}

// loneBoxText has the next step for a box that stays alone. dfs setup knows only the system's configuration.
func loneBoxText(c *cobra.Command, dir string) string {
	if dir == config.SystemDir {
		return "One box is enough. For its pool, backups and a mount at boot, run:\n\n  dfs setup\n\n"
	}
	return "One box is enough. To see what its files are not yet protected against, run:\n\n" +
		"  dfs status" + configArgument(c) + "\n\n"
}

// joinText has the line for the next two nodes. It repeats --data, but not --disk, because machines differ in their disks.
func joinText(tokens []string, first *setup.Node, opt setup.NodeOptions) string {
	line := "dfs join"
	place := "To choose that directory, add --data DIR to this line."
	if opt.Data != "" {
		line += " --data " + escape.ShellWord(first.Data)
		place = "Change --data in this line where a machine needs another directory."
	}
	return "Each node's data directory holds all names and small files, and large files too until the cluster has a pool.\n" +
		place + "\nTo grow to three boxes, run this on each of the other two within an hour:\n\n  " + line + "\n\n" +
		"It asks for a token. Each of these admits one box:\n\n  " + strings.Join(tokens, "\n\n  ") + "\n\n"
}

func runInstall(c *cobra.Command, from string, opt setup.NodeOptions) error {
	if opt.ID != "" || opt.Advertise != "" || opt.Data == "" {
		return usage(c, fmt.Errorf("--from needs --data, and sets --id and --advertise itself"))
	}
	if len(opt.Disks) > 0 {
		return usage(c, fmt.Errorf("with --from, the node keeps its disks: leave out --disk, and use dfs disk add later"))
	}
	node, err := setup.Install(c.Context(), from, opt)
	if err != nil {
		return err
	}
	return say(c, "This node uses TLS from now on.\n"+nodeText(node)+
		"Once the cluster is healthy, delete "+escape.Line(from)+", which holds a copy of its keys.\n")
}

func newJoinCommand() *cobra.Command {
	var opt setup.NodeOptions
	var force bool
	c := &cobra.Command{
		Use: "join [TOKEN]", Short: "add this machine to a cluster as a node",
		Long: `Enrol this machine with a token from dfs init or dfs token create --role node, write its configuration, and start
the service. The node copies the data and then votes. If this command is interrupted, repeat it.

A token of the role storage makes a storage node, which has pool disks but neither the store nor a vote.

With --replace, the node takes the place of the lost member that has its id or its address. A reinstalled machine
needs a token for that. A machine that has a new data disk and its old configuration needs none. The node takes back
the pool disks that are mounted at their old paths. For a cluster's only member, see dfs node adopt.

The token is asked for, or read from standard input. Other users of the machine may see one that is an argument.`,
		Example: "  dfs join\n  dfs join --data /srv/dfs\n  dfs join --disk /srv/disk1\n  dfs join --replace\n" +
			"  ssh box1 dfs token create --role node | dfs join",
		RunE: func(c *cobra.Command, args []string) error {
			node, err := join(c, args, opt, force)
			if err != nil {
				return err
			}
			if node.Config.IsStorage() {
				err = awaitStorage(c, node)
			} else {
				err = awaitVote(c, node)
			}
			if err == nil && node.Started && node.Replaces {
				return returnDisks(c, node)
			}
			return err
		},
	}
	addNodeFlags(c, &opt)
	c.Flags().BoolVar(&force, "force", false, "replace this machine's configuration; the old one is kept beside the new")
	c.Flags().BoolVar(&opt.Replace, "replace", false, "take the place of the lost member with this id or address")
	return c
}

func join(c *cobra.Command, args []string, opt setup.NodeOptions, force bool) (*setup.Node, error) {
	if opt.Replace && !force && len(args) == 0 && setup.IsNode(opt.ConfigDir) {
		return setup.Rejoin(c.Context(), opt)
	}
	t, err := takeToken(c, args)
	if err != nil && len(args) == 0 {
		return nil, fmt.Errorf("%w\n%s", err, setup.AdoptAdvice(cmp.Or(opt.Data, "DIR")))
	} else if err != nil {
		return nil, err
	}
	return setup.Join(c.Context(), t, opt, force)
}

// awaitVote describes a node that has joined, and follows its copy if it runs.
func awaitVote(c *cobra.Command, node *setup.Node) error {
	text := "This machine is enrolled as a node.\n"
	if node.Resumed && node.Replaces {
		text = "This machine keeps its keys and its configuration.\n"
	} else if node.Resumed {
		text = "This machine was enrolled as a node before, so the token was not used.\n"
	}
	if text += nodeText(node); !node.Started && node.Replaces {
		return say(c, text+"Then finish with: dfs join --replace"+configArgument(c)+"\n")
	} else if !node.Started {
		return say(c, text+"It then copies the data and becomes a voter by itself.\n")
	}
	if err := say(c, text); err != nil {
		return err
	}
	o := newOperator(c)
	defer o.progress.end()
	err := node.AwaitVote(c.Context(), func(p setup.Progress) {
		switch p.Step {
		case admin.StepCopying:
			o.progress.show("copying %s of %s (%.0f%%)", parse.SizeText(p.CatchUp.Bytes), parse.SizeText(p.StoredBytes),
				percentDone(p.CatchUp.Bytes, p.StoredBytes))
		case admin.StepApplying:
			o.progress.show("copying %d of %d log entries (%.0f%%)", p.Applied, p.Target, percentDone(p.Applied, p.Target))
		default:
			o.showEvent(p.Event)
		}
	})
	if err == nil {
		err = node.AwaitWraps(c.Context())
	}
	if err == nil && len(node.Config.Disks()) > 0 {
		err = node.AwaitDisks(c.Context())
	}
	return cmp.Or(err, o.printErr)
}

// percentDone returns at most 100. done may exceed total, which is an estimate.
func percentDone(done, total uint64) float64 {
	return min(100*float64(done)/float64(max(total, 1)), 100)
}

// nodeText describes a node, and says how to start it if it does not run.
func nodeText(n *setup.Node) string {
	var text strings.Builder
	fmt.Fprintf(&text, "  node           %s\n  address        %s\n  configuration  %s\n  data           %s\n",
		n.ID, n.Address, escape.Line(n.Config.Dir), escape.Line(n.Data))
	for _, dir := range n.Config.Disks() {
		text.WriteString("  disk           " + escape.Line(dir) + "\n")
	}
	for _, dir := range n.Config.Disks() {
		if setup.OnSystemDisk(dir) {
			text.WriteString(systemDiskWarning(dir, escape.ShellWord(n.ID+":"+dir)+" --config "+escape.ShellWord(n.Config.Dir)))
		}
	}
	text.WriteString("\n")
	if n.Started {
		return text.String()
	}
	return text.String() + "The node is not running yet. Start it with:\n\n  " + n.StartCommand() + "\n\n"
}

func newLoginCommand() *cobra.Command {
	var name string
	var force bool
	c := &cobra.Command{
		Use: "login [TOKEN]", Short: "let this machine use a cluster",
		Long: `Trade a token from dfs token create for a certificate, and write the configuration. From then on, no command
needs the cluster's addresses. The token's role decides what this machine may do.

The token is asked for, or read from standard input. Other users of the machine may see one that is an argument.`,
		Example: "  dfs login && mkdir -p /mnt/dfs && dfs mount /mnt/dfs\n  ssh box1 dfs token create --role mount | dfs login",
		RunE: func(c *cobra.Command, args []string) error {
			t, err := takeToken(c, args)
			if err != nil {
				return err
			}
			dir, err := config.DirToWrite(configDir(c))
			if err != nil {
				return err
			}
			id, err := setup.Login(c.Context(), t, dir, name, force)
			if err != nil {
				return err
			}
			return say(c, escape.Sprintf("Logged in as %s; the configuration is in %s.\nTry: %s%s\n", id.Name, dir, firstUse(id.Role), configArgument(c)))
		},
	}
	addDirToWriteFlag(c)
	c.Flags().StringVar(&name, "name", "", "this machine's name in dfs cert ls (default: the host name)")
	c.Flags().BoolVar(&force, "force", false, "replace an earlier login; the old one is kept beside the new")
	return c
}

// firstUse returns a command that the role may run.
func firstUse(role pki.Role) string {
	switch role {
	case pki.RoleMount:
		return "mkdir -p /mnt/dfs && dfs mount /mnt/dfs"
	case pki.RoleClient:
		return "dfs ls /"
	case pki.RoleShare:
		return "dfs serve accounts"
	}
	return "dfs status"
}

func newSecureCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "secure [CLUSTER] DIR", Short: "prepare the move of a plain cluster to TLS",
		Long: `Make a certificate authority for a running plain cluster, and write DIR/ID for each of its nodes. This changes
nothing in the cluster. The output lists the remaining steps, which need a short stop of all nodes and keep all data.`,
		Example: "  dfs secure 10.0.0.1:7470 ./keys",
	}
	return operate(c, 1, nil, func(ctx context.Context, o *operator) error {
		if o.usesTLS() {
			return fmt.Errorf("the cluster in %s uses TLS already; for a plain one, give its addresses and --config none", o.target.Config.Dir)
		}
		dir := o.operands[0]
		ids, err := setup.Secure(ctx, o.client, dir)
		if err != nil {
			return err
		}
		o.printf(`Wrote the keys of %s to %s. The cluster is still plain. To move it to TLS:
  1. copy each directory to its node, privately:  scp -rp %[2]s/%[3]s HOST:
  2. unmount everywhere, and stop every node
  3. on each node:                                dfs init --from %[3]s --data DATA
  4. on each machine that mounts:                 dfs login    (with a token from dfs token create --role mount)
  5. once the cluster is healthy, delete %[2]s and its copies
A storage node then enrols by itself: dfs join --id ID --data DATA    (with a token from dfs token create --role storage)
`, strings.Join(ids, ", "), escape.ShellWord(dir), ids[0])
		return nil
	})
}

// takeToken reads the token from the arguments, which a pasted space may have split, or from standard input.
func takeToken(c *cobra.Command, args []string) (_ token.Token, err error) {
	text := strings.Join(args, " ")
	if text == "-" || text == "" {
		prompt := secretPrompt{first: "Paste the token (it stays hidden): ", rest: "The rest of the token: ", isCutShort: token.IsCutShort}
		if text, err = prompt.read(c); err != nil {
			return token.Token{}, err
		}
	}
	if strings.TrimSpace(text) == "" {
		return token.Token{}, usage(c, fmt.Errorf("no token given: dfs token create prints one on a node"))
	}
	t, err := token.Parse(text)
	if err != nil {
		discardTypeAhead(c)
	}
	return t, err
}

// configArgument returns the --config that a suggested command needs, with a space before it, or "".
func configArgument(c *cobra.Command) string {
	if dir := configDir(c); dir != "" {
		return " --config " + escape.ShellWord(dir)
	}
	return ""
}

// say writes a result that may hold text from the user or the cluster.
func say(c *cobra.Command, text string) error {
	_, err := io.WriteString(c.OutOrStdout(), escape.Text(text))
	return err
}
