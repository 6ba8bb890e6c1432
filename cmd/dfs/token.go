package main

import (
	"context"
	"fmt"
	"math"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/token"
)

// nobody is the uid of a client whose token names none.
const nobody = 65534

func newTokenCommand() *cobra.Command {
	c := &cobra.Command{Use: "token", Short: "create, list and remove the tokens that let machines in",
		Example: "  dfs token create --role mount\n  dfs token ls"}
	wait := leaderGroup(c)
	c.AddCommand(newTokenCreateCommand(wait), newTokenListCommand(wait),
		operate(&cobra.Command{Use: "rm [CLUSTER] ID", Short: "remove a token",
			Long: `Remove the token with that id. The token itself may stand for its id.
Machines that have enrolled with it stay enrolled; see dfs cert revoke.`,
			Example: "  dfs token rm 3f9a1c07b2e4",
		}, 1, wait, removeToken))
	return c
}

func newTokenCreateCommand(wait *time.Duration) *cobra.Command {
	var opt admin.TokenOptions
	c := &cobra.Command{Use: "create [CLUSTER] --role ROLE", Short: "print a token for dfs join or dfs login",
		Long: `Print a token, and nothing else, on standard output. Whoever has it can enrol in its role:

  node     another node (dfs join); it may do everything
  storage  a node with pool disks only (dfs join); no vote, no store and no file names
  admin    every command, and all files as root
  mount    mounts; it can read and write all files, but cannot change the cluster
  share    dfs serve accounts; files only as an account that has logged in
  client   thin mounts and file commands as one user, optionally in one subtree or read-only
  monitor  status, metrics and the web console; no files`,
		Example: `  dfs token create --role node
  dfs token create --role mount --uses 10 --ttl 1d
  dfs token create --role client --uid 1000 --gid 1000 --subtree /photos --read-only`}
	flags := c.Flags()
	flags.StringVar(&opt.Role, "role", "", "node, storage, admin, mount, share, client or monitor")
	durationVar(flags, &opt.TTL, "ttl", time.Hour, "how long the token is valid")
	flags.IntVar(&opt.Uses, "uses", 1, "how many machines may enrol with it")
	flags.Var(&parsedValue[uint32]{target: &opt.UID, parse: parseOwnerID, typeName: "id"}, "uid",
		"client: its user id (default 65534, nobody)")
	flags.Var(&parsedValue[uint32]{target: &opt.GID, parse: parseOwnerID, typeName: "id"}, "gid",
		"client: its group id (default: the user id)")
	flags.Var(&parsedValue[[]uint32]{target: &opt.Groups, parse: parseGroups, typeName: "ids"}, "groups",
		"client: its supplementary group ids, such as 24,100")
	flags.StringVar(&opt.Subtree, "subtree", "", "client: the directory that it sees as the root")
	flags.BoolVar(&opt.ReadOnly, "read-only", false, "client: it cannot change anything")
	c.PreRunE = func(c *cobra.Command, _ []string) error { return usage(c, completeTokenOptions(c, &opt)) }
	return operate(c, 0, wait, func(ctx context.Context, o *operator) error {
		opt.Subtree = pathInCluster(c, o.target, opt.Subtree)
		warnOfMountedPath(c, opt.Subtree)
		line, err := o.client.CreateToken(ctx, opt)
		return o.printSuccess(err, "%s\n", line)
	})
}

// parseOwnerID reads a user or group id. The largest number is no id: chown(2) takes it for "unchanged".
func parseOwnerID(text string) (uint32, error) {
	id, err := strconv.ParseUint(strings.TrimSpace(text), 10, 32)
	if err != nil || id == math.MaxUint32 {
		return 0, fmt.Errorf("%q is not a numeric id: give one such as 1000, as the command id prints it", text)
	}
	return uint32(id), nil
}

func parseGroups(text string) (groups []uint32, err error) {
	for field := range strings.SplitSeq(text, ",") {
		id, err := parseOwnerID(field)
		if err != nil {
			return nil, err
		}
		groups = append(groups, id)
	}
	return groups, nil
}

// completeTokenOptions checks the flags of dfs token create, and fills in a client's defaults.
func completeTokenOptions(c *cobra.Command, opt *admin.TokenOptions) error {
	if opt.Role == "" {
		return fmt.Errorf("--role is missing: give node, storage, admin, mount, share, client or monitor")
	}
	role, err := pki.ParseRole(opt.Role)
	if err != nil {
		return err
	}
	if err := roster.CheckTokenLimits(opt.Uses, opt.TTL); err != nil {
		return err
	}
	if role != pki.RoleClient {
		for _, name := range []string{"uid", "gid", "groups", "subtree", "read-only"} {
			if c.Flags().Changed(name) {
				return fmt.Errorf("--%s needs --role client, because the role %s cannot be limited", name, role)
			}
		}
		return nil
	}
	if !c.Flags().Changed("uid") {
		opt.UID = nobody
	}
	if !c.Flags().Changed("gid") {
		opt.GID = opt.UID
	}
	if c.Flags().Changed("subtree") {
		// An empty variable, or a path with "..", must not grant more than was meant.
		if !path.IsAbs(opt.Subtree) || strings.Contains(opt.Subtree+"/", "/../") {
			return fmt.Errorf("--subtree %q: give a path from the root of the file system, such as /photos", opt.Subtree)
		}
		opt.Subtree = strings.TrimSuffix(path.Clean(opt.Subtree), "/")
	}
	return nil
}

func newTokenListCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "ls [CLUSTER]", Short: "list the tokens", Example: "  dfs token ls\n  dfs token ls --json"}
	asJSON := c.Flags().Bool("json", false, "print all details as JSON")
	show := table("ID\tROLE\tSTATE\tUSED\tEXPIRES\tCREATED BY\tLIMITS", func(t admin.Token) string {
		return fmt.Sprintf("%s\t%s\t%s\t%d of %d\t%s\t%s\t%s",
			t.ID, t.Role, t.State, t.Used, t.Uses, t.Expires.Local().Format(time.DateTime), t.Creator,
			limitsText(t.Grant))
	})
	return operate(c, 0, wait, query(asJSON, (*admin.Client).Tokens, show))
}

// limitsText describes a client's limits in one line. Other roles have none.
func limitsText(g admin.Grant) string {
	if g.Role != string(pki.RoleClient) {
		return ""
	}
	text := fmt.Sprintf("uid %d, gid %d", g.UID, g.GID)
	if len(g.Groups) > 0 {
		text += fmt.Sprintf(", groups %v", g.Groups)
	}
	if g.Subtree != "" {
		text += fmt.Sprintf(", subtree %q", g.Subtree)
	}
	if g.ReadOnly {
		text += ", read-only"
	}
	return text
}

func removeToken(ctx context.Context, o *operator) error {
	id := o.operands[0]
	if len(id) > 2*token.IDDigits {
		t, err := token.Parse(id)
		if err != nil {
			return usageError{err}
		}
		id = t.Secret.ID()
	}
	err := o.client.RemoveToken(ctx, id)
	return o.printSuccess(err, "token %s is removed\n", id)
}
