package main

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/internal/auth/publiclink"
	"dfs/internal/base/escape"
	"dfs/internal/client/accountrpc"
)

// shortLinkIDLength is how much of an id dfs link prints.
const shortLinkIDLength = 12

var (
	linkIDPrefix = regexp.MustCompile(`^[0-9a-f]{1,32}$`)
	linkAddress  = regexp.MustCompile(regexp.QuoteMeta(publiclink.Dir) + `(\w+)`)
)

func newLinkCommand() *cobra.Command {
	c := &cobra.Command{Use: "link", Short: "list and end the public links that accounts have made",
		Long:    "An account makes its links in the file manager (see: dfs share enable). These commands list and end them.",
		Example: "  dfs link ls\n  dfs link end 3f9c"}
	wait := leaderGroup(c)
	off := &cobra.Command{Use: "off [CLUSTER]", Short: "end all public links for good, and allow no new ones",
		Example: "  dfs link off"}
	on := &cobra.Command{Use: "on [CLUSTER]", Short: "allow new public links again", Example: "  dfs link on"}
	c.AddCommand(newLinkListCommand(wait), newLinkEndCommand(wait),
		operateOnAccounts(off, 0, wait, turnLinksOff), operateOnAccounts(on, 0, wait, turnLinksOn))
	return c
}

func turnLinksOff(ctx context.Context, o *operator, accounts *accountrpc.Client) error {
	return o.printSuccess(accounts.TurnLinksOff(ctx),
		"public links are off, and all have ended for good; dfs link on allows new ones\n")
}

func turnLinksOn(ctx context.Context, o *operator, accounts *accountrpc.Client) error {
	return o.printSuccess(accounts.TurnLinksOn(ctx), "public links are on; those that have ended stay so\n")
}

func linkRow(r accountrpc.Link) string {
	password := "no"
	if r.HasPassword {
		password = "yes"
	}
	return escape.Sprintf("%.*s\t%s\t%s\t%s\t%s\t%s", shortLinkIDLength, r.ID, r.Maker, escape.Name(r.Path),
		r.Expires.Format(time.DateTime), password, cmp.Or(r.Ended, "-"))
}

func newLinkListCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "ls [CLUSTER]", Short: "list the public links of all accounts",
		Example: "  dfs link ls\n  dfs link ls --json"}
	asJSON := c.Flags().Bool("json", false, "print the links as JSON")
	return operateOnAccounts(c, 0, wait, func(ctx context.Context, o *operator, accounts *accountrpc.Client) error {
		list, err := accounts.Links(ctx)
		if err != nil {
			return err
		}
		if *asJSON {
			return o.printJSON(list)
		}
		table("ID\tMAKER\tPATH\tEXPIRES\tPASSWORD\tENDED", linkRow)(o, list.Links)
		if list.IsOff {
			o.printf("public links are off; dfs link on allows new ones\n")
		}
		return nil
	})
}

func newLinkEndCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "end [CLUSTER] ID...", Short: "end public links for good",
		Long: `End public links for good, and with them their running downloads. An ID is the beginning of an id from
dfs link ls, or a link's address. If one is unknown or ambiguous, nothing is ended.`,
		Example: "  dfs link end 3f9c\n  dfs link end --all"}
	all := c.Flags().Bool("all", false, "end every link")
	var ids []string
	withIDs := operateOnAccounts(c, 0, wait, func(ctx context.Context, o *operator, accounts *accountrpc.Client) error {
		if *all {
			return o.printSuccess(accounts.EndAllLinks(ctx), "ended all public links\n")
		}
		return endLinks(ctx, o, accounts, ids)
	}).RunE
	c.Args = cobra.ArbitraryArgs
	c.RunE = func(c *cobra.Command, args []string) error {
		var cluster []string
		if len(args) > 0 && strings.Contains(args[0], ":") && !strings.Contains(args[0], "/") {
			cluster, args = args[:1], args[1:]
		}
		if *all == (len(args) > 0) {
			return withExample(c, "give either ids or --all")
		}
		for i, arg := range args {
			if address := linkAddress.FindStringSubmatch(arg); address != nil {
				arg = publiclink.IDOf(address[1])
			}
			if !linkIDPrefix.MatchString(arg) { // it may hold a secret, so it is not repeated
				return usage(c, fmt.Errorf("ID number %d is neither an id from dfs link ls nor a link's address", i+1))
			}
			ids = append(ids, arg)
		}
		return withIDs(c, cluster)
	}
	return c
}

// endLinks ends nothing unless each prefix fits exactly one link.
func endLinks(ctx context.Context, o *operator, accounts *accountrpc.Client, prefixes []string) error {
	list, err := accounts.Links(ctx)
	if err != nil {
		return err
	}
	chosen, err := chooseLinks(list.Links, prefixes)
	if err != nil {
		return fmt.Errorf("%w, so nothing was ended: see dfs link ls", err)
	}
	for _, link := range chosen {
		if err := accounts.EndLink(ctx, link.ID); err != nil {
			return err
		}
		o.printf("ended the link %.*s to %s\n", shortLinkIDLength, link.ID, escape.Name(link.Path))
	}
	return nil
}

func chooseLinks(links []accountrpc.Link, prefixes []string) (chosen []accountrpc.Link, _ error) {
	for _, prefix := range prefixes {
		fitting := slices.DeleteFunc(slices.Clone(links), func(l accountrpc.Link) bool { return !strings.HasPrefix(l.ID, prefix) })
		switch {
		case len(fitting) == 0:
			return nil, fmt.Errorf("no link has the id %s", prefix)
		case len(fitting) > 1:
			return nil, fmt.Errorf("the ids of %d links begin with %s", len(fitting), prefix)
		}
		chosen = append(chosen, fitting[0])
	}
	return chosen, nil
}
