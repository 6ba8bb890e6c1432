package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/host/household"
	"dfs/internal/auth/account"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/client/accountrpc"
	"dfs/internal/vocab/quota"
)

func newUserCommand() *cobra.Command {
	c := &cobra.Command{Use: "user", Short: "add, list and remove the accounts that log in to shares",
		Example: "  dfs user add anna --quota 200G\n  dfs user ls"}
	wait := leaderGroup(c)
	c.AddCommand(newUserAddCommand(wait), newUserListCommand(wait), newUserPasswdCommand(wait), newUserKeyCommand(wait),
		operateOnAccounts(&cobra.Command{Use: "rm [CLUSTER] NAME", Short: "remove an account, and keep its files",
			Example: "  dfs user rm anna"}, 1, wait, removeUser))
	return c
}

// accountAction is the body of a subcommand of dfs user.
type accountAction func(context.Context, *operator, *accountrpc.Client) error

// operateOnAccounts is operate with a client of the Accounts service.
func operateOnAccounts(c *cobra.Command, n int, wait *time.Duration, run accountAction) *cobra.Command {
	return operate(c, n, wait, func(ctx context.Context, o *operator) error {
		accounts, err := accountrpc.Dial(o.target)
		if err != nil {
			return err
		}
		defer accounts.Close()
		accounts.Wait = max(*wait, time.Second)
		return run(ctx, o, accounts)
	})
}

// userAddition has the flags of dfs user add.
type userAddition struct {
	command  *cobra.Command
	password passwordSource
	keyFiles []string
	quota    *uint64
	uid      uint32
	adopt    bool
}

func newUserAddCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "add [CLUSTER] NAME", Short: "add an account with a private home",
		Long: `Add an account. It gets the private folder /home/NAME, and shares /home/shared with all accounts.
The command asks for a password.`,
		Example: `  dfs user add anna --quota 200G
  dfs user add ben --uid 1000 --key ~/.ssh/id_ed25519.pub
  dfs user add anna --adopt    # after a restore`}
	a := &userAddition{command: c}
	flags := c.Flags()
	a.password.addFlag(c)
	flags.Func("quota", "the most space for the home, as a `SIZE` such as 200G", sizeLimitFlag(&a.quota))
	flags.StringArrayVar(&a.keyFiles, "key", nil, "a `FILE` with public SSH keys, or - for standard input (repeatable)")
	flags.Var(&parsedValue[uint32]{target: &a.uid, parse: parseOwnerID, typeName: "id"}, "uid",
		"the user id that the person has on mounts (default: an unused one above 70000)")
	flags.BoolVar(&a.adopt, "adopt", false, "take over an existing /home/NAME, with its owner and its quota")
	return operateOnAccounts(c, 1, wait, a.run)
}

// request checks the name and the flags before the command asks for a password.
func (a *userAddition) request(name string) (request *accountrpc.Addition, err error) {
	if err := account.CheckName(name); err != nil {
		return nil, err
	}
	request = &accountrpc.Addition{Name: name, Adopt: a.adopt}
	if a.command.Flags().Changed("uid") {
		if err := account.CheckUID(a.uid); err != nil {
			return nil, err
		}
		request.UID = &a.uid
	}
	if a.quota != nil {
		if *a.quota == 0 && a.adopt {
			return nil, errors.New("--adopt keeps the quota; remove it afterwards with dfs quota rm")
		}
		request.QuotaBlocks = int64((*a.quota + quota.BlockSize - 1) / quota.BlockSize)
	}
	for _, file := range a.keyFiles {
		if file == "-" && a.password.fromStdin {
			return nil, errors.New("standard input cannot have both the password and a key")
		}
		keys, err := readPublicKeys(a.command, file)
		if err != nil {
			return nil, err
		}
		request.Keys = append(request.Keys, keys...)
	}
	return request, nil
}

func (a *userAddition) run(ctx context.Context, o *operator, accounts *accountrpc.Client) error {
	name := o.operands[0]
	request, err := a.request(name)
	if err != nil {
		return usageError{err}
	}
	if existing, err := findAccount(ctx, accounts, name); err == nil {
		return fmt.Errorf("the account %s exists already; names ignore case", existing.Name)
	} else if !errors.Is(err, errNoAccount) {
		return err
	}
	if request.Password, err = a.password.read(ctx, name, len(request.Keys) > 0); err != nil {
		return err
	}
	added, warnings, err := accounts.Add(ctx, *request)
	if err != nil {
		return err
	}
	limit := ""
	if request.QuotaBlocks > 0 {
		limit = ", whose quota is " + parse.SizeText(uint64(request.QuotaBlocks)*quota.BlockSize)
		quotas, _ := o.client.Quotas(ctx) // the account is added, so a failure costs only the warning
		warnings = append(warnings, sharedQuotaWarnings(a.command, o, quotas)...)
	}
	o.printf("added %s, with uid %d and the home %s%s\n", name, added.UID, account.Home(name), limit)
	if share := household.Describe(o.target); share != nil && !share.NoTLS { // a proxy's address is unknown
		o.printLines(addressesText(share, name))
	} else {
		o.printf("WebDAV apps need the share's address with %s/ at its end; SFTP starts in the home\n", name)
	}
	printWarnings(a.command, warnings)
	return nil
}

func sharedQuotaWarnings(c *cobra.Command, o *operator, quotas []admin.Quota) []string {
	command := household.LimitShared(quotas)
	if command == "" {
		return nil
	}
	return []string{household.UnlimitedShared + "; to limit it, run: " + o.plain.Complete(command) + configArgument(c)}
}

func printWarnings(c *cobra.Command, warnings []string) {
	for _, warning := range warnings {
		c.PrintErrf("%s%s\n", warningPrefix, escape.Line(warning))
	}
}

var errNoAccount = errors.New("there is no account")

func findAccount(ctx context.Context, accounts *accountrpc.Client, name string) (accountrpc.Account, error) {
	list, err := accounts.List(ctx)
	i := slices.IndexFunc(list, func(a accountrpc.Account) bool { return account.ID(a.Name) == account.ID(name) })
	switch {
	case err != nil:
		return accountrpc.Account{}, err
	case i < 0:
		return accountrpc.Account{}, fmt.Errorf("%w %.40q: see dfs user ls", errNoAccount, name)
	case list[i].Error != "":
		return list[i], errors.New(list[i].Error)
	}
	return list[i], nil
}

func newUserPasswdCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "passwd [CLUSTER] NAME", Short: "set the password of an account, and end its logins",
		Example: "  dfs user passwd anna"}
	var source passwordSource
	source.addFlag(c)
	return operateOnAccounts(c, 1, wait, func(ctx context.Context, o *operator, accounts *accountrpc.Client) error {
		a, err := findAccount(ctx, accounts, o.operands[0])
		if err != nil {
			return err
		}
		password, err := source.read(ctx, a.Name, false)
		if err != nil {
			return err
		}
		_, err = accounts.Change(ctx, accountrpc.Change{Name: a.Name, Password: password})
		return o.printSuccess(err, "changed the password of %s; its logins end\n", a.Name)
	})
}

func removeUser(ctx context.Context, o *operator, accounts *accountrpc.Client) error {
	name := o.operands[0]
	if a, err := findAccount(ctx, accounts, name); err == nil { // only for the spelling; Remove works without it
		name = a.Name
	}
	err := accounts.Remove(ctx, name)
	return o.printSuccess(err, "removed %s; its logins end, and its files stay in %s\n", name, account.Home(name))
}

// userReport is an element of dfs user ls --json.
type userReport struct {
	accountrpc.Account
	Home  string       `json:"home"`
	Quota *admin.Quota `json:"quota,omitempty"`
}

func reportOfUser(a accountrpc.Account, quotas []admin.Quota) userReport {
	r := userReport{Account: a, Home: account.Home(a.Name)}
	for _, q := range quotas {
		if q.Path == r.Home {
			r.Quota = &q
		}
	}
	return r
}

func (r userReport) row() string {
	used, limit, password := "-", "none", "no"
	if r.Quota != nil {
		used = parse.SizeText(r.Quota.UsedBytes)
		if r.Quota.LimitBytes > 0 {
			limit = parse.SizeText(r.Quota.LimitBytes)
		}
	}
	if r.HasPassword {
		password = "yes"
	}
	if r.Name == account.Shared { // no account can have this name
		return fmt.Sprintf("(%s)\t-\t%s\t%s\t-\t-\t%s", r.Name, used, limit, r.Home)
	}
	return fmt.Sprintf("%s\t%d\t%s\t%s\t%s\t%d\t%s",
		r.Name, r.UID, used, limit, password, len(r.Keys), cmp.Or(r.Error, r.Home))
}

func newUserListCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "ls [CLUSTER]", Short: "list the accounts and the shared folder",
		Example: "  dfs user ls\n  dfs user ls --json"}
	asJSON := c.Flags().Bool("json", false, "print the accounts as JSON")
	return operateOnAccounts(c, 0, wait, func(ctx context.Context, o *operator, accounts *accountrpc.Client) error {
		list, err := accounts.List(ctx)
		if err != nil {
			return err
		}
		quotas, err := o.client.Quotas(ctx)
		if err != nil {
			return err
		}
		reports := []userReport{}
		for _, a := range list {
			reports = append(reports, reportOfUser(a, quotas))
		}
		if *asJSON {
			return o.printJSON(reports)
		}
		var warnings []string
		if len(list) > 0 {
			reports = append(reports, reportOfUser(accountrpc.Account{Name: account.Shared}, quotas))
			warnings = sharedQuotaWarnings(c, o, quotas)
		}
		table("NAME\tUID\tUSED\tQUOTA\tPASSWORD\tKEYS\tHOME", userReport.row)(o, reports)
		printWarnings(c, warnings)
		return nil
	})
}
