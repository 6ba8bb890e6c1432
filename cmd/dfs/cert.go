package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/client/enrol"
)

const rotateAdvice = "it still has the CA's key, with which it could pose as a node to clients: run dfs cert rotate-ca"

func newCertCommand() *cobra.Command {
	c := &cobra.Command{Use: "cert", Short: "list, revoke and renew certificates, and replace the CA",
		Example: "  dfs cert ls\n  dfs cert revoke mount@desk"}
	wait := leaderGroup(c)
	c.AddCommand(newCertListCommand(wait),
		operate(&cobra.Command{Use: "revoke [CLUSTER] NAME", Short: "revoke a machine's access",
			Long: `Revoke every certificate of the identity NAME, as dfs cert ls shows it. Its connections end within seconds.
The tokens that it has created are removed. A member's certificates are revoked by dfs node remove.`,
			Example: "  dfs cert revoke mount@desk",
		}, 1, wait, revokeCertificate),
		operate(&cobra.Command{Use: "renew [CLUSTER]", Short: "renew this machine's certificate now",
			Long: `Get a new certificate for this machine's key, and trust only the current CA from then on.
Running mounts use it without a restart. Certificates also renew themselves halfway to their expiry.`,
			Example: "  dfs cert renew",
		}, 0, wait, renewCertificate),
		operate(&cobra.Command{Use: "rotate-ca [CLUSTER]", Short: "replace the cluster's CA",
			Long: `Replace the CA while the cluster runs. Do it after a node was removed or a node's disk was lost, because
every node has the CA's key. All tokens are removed. Nodes and running mounts switch by themselves. Other
machines keep working, but trust the old CA until they run dfs cert renew.`,
			Example: "  dfs cert rotate-ca",
		}, 0, wait, rotateCA))
	return c
}

func newCertListCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "ls [CLUSTER]", Short: "list the enrolled machines and their roles", Example: "  dfs cert ls\n  dfs cert ls --json"}
	asJSON := c.Flags().Bool("json", false, "print all details as JSON")
	show := table("NAME\tROLE\tENROLLED\tEXPIRES\tNOTE", func(c admin.Certificate) string {
		return fmt.Sprintf("%s\t%s\t%s\t%s\t%s", c.Name, c.Role,
			c.Enrolled.Local().Format(time.DateOnly), c.Expires.Local().Format(time.DateOnly), certificateNote(c))
	})
	return operate(c, 0, wait, query(asJSON, (*admin.Client).Certificates, show))
}

func certificateNote(c admin.Certificate) string {
	var notes []string
	if c.Expired {
		notes = append(notes, "expired")
	}
	if c.OldCA {
		notes = append(notes, "trusts an old CA")
	}
	if c.Role == string(pki.RoleNode) && !c.Member {
		notes = append(notes, "not a member")
	}
	if limits := limitsText(c.Grant); limits != "" {
		notes = append(notes, limits)
	}
	return strings.Join(notes, "; ")
}

func revokeCertificate(ctx context.Context, o *operator) error {
	name := o.operands[0]
	if t, err := token.Parse(name); err == nil { // its secret must not reach a log
		return errors.New(errors.KindInvalid,
			"this is a token, not a name from dfs cert ls; to remove the token, run: dfs token rm %s", t.Secret.ID())
	}
	enrolled, err := o.client.Certificates(ctx)
	if err != nil {
		return err
	}
	if err := o.client.Revoke(ctx, name); err != nil {
		return err
	}
	isStorage := func(c admin.Certificate) bool { return c.Name == name && c.Role == string(pki.RoleStorage) }
	switch {
	case strings.Contains(name, "@"):
		o.printf("%s is revoked\n", name)
	case slices.ContainsFunc(enrolled, isStorage):
		o.printf("storage node %s is revoked; to give up its disks too, run: dfs node remove %[1]s\n", name)
	default:
		o.printf("node %s and its admin identity are revoked, as is any share on it; %s\n", name, rotateAdvice)
	}
	return nil
}

func renewCertificate(ctx context.Context, o *operator) error {
	creds := o.target.Credentials
	if creds == nil {
		return errors.New(errors.KindNotSupported, "this machine has no certificate for that cluster (see: dfs login --help)")
	}
	renewer := enrol.Renewer{Credentials: creds, Addrs: func() []string { return o.target.Addrs }, Dial: o.target.Dial}
	err := renewer.Renew(ctx)
	return o.printSuccess(err, "the certificate of %s is valid until %s\n",
		creds.Identity().Name, creds.Material().Certificate.NotAfter.Local().Format(time.DateOnly))
}

func rotateCA(ctx context.Context, o *operator) error {
	list, err := o.client.RotateCA(ctx)
	if err != nil {
		return err
	}
	o.printf("the CA is replaced, and all tokens are removed\n")
	var nodes, clients []string
	for _, c := range list {
		switch {
		case !c.OldCA || c.Expired && c.Node == "":
		case c.Node == "":
			clients = append(clients, c.Name)
		case !slices.Contains(nodes, c.Node):
			nodes = append(nodes, c.Node)
		}
	}
	if len(nodes) > 0 {
		o.printf("these nodes switch as soon as they reach the cluster: %s\n", strings.Join(nodes, ", "))
	}
	if len(clients) > 0 {
		o.printf("these clients keep working, but still trust the old CA: %s\n"+
			"A running mount renews within a minute. On the other machines, run: dfs cert renew\n"+
			"dfs cert ls shows who is left.\n", strings.Join(clients, ", "))
	}
	return nil
}
