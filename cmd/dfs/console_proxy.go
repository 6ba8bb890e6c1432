package main

import (
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/spf13/cobra"

	"dfs/internal/config"
	"dfs/internal/web"
)

func newConsoleCommand() *cobra.Command {
	var listen string
	c := &cobra.Command{
		Use: "console HOST:PORT", Short: "open a node's web console to a browser on this machine", GroupID: "operate",
		Long: `Forward a browser's requests to the --http address of a node, with this machine's credentials, until Ctrl-C.
The credentials need the role monitor or admin. Only an admin sees paths.

The printed address contains a secret, so that other users of this machine cannot use the credentials.`,
		Example: "  dfs console 10.0.0.1:7480\n  dfs console --listen 127.0.0.1:7481 10.0.0.1:7480",
		Args:    exactArgs(1),
		RunE:    func(c *cobra.Command, args []string) error { return runConsoleProxy(c, listen, args[0]) },
	}
	addConfigFlag(c.Flags())
	c.Flags().StringVar(&listen, "listen", "127.0.0.1:0", "the loopback host:port for the browser; the port 0 is any free one")
	return c
}

func runConsoleProxy(c *cobra.Command, listen, node string) error {
	if _, _, err := net.SplitHostPort(node); err != nil {
		return usage(c, fmt.Errorf("%q is not the --http address of a node, such as 10.0.0.1:7480", node))
	}
	if !hasConfig(c) {
		return usageError{errors.New("this machine has no credentials: run dfs login TOKEN; the console of a plain cluster " +
			"needs none, so open it on the node itself, or through ssh -L")}
	}
	target, err := config.Resolve(configDir(c), nil)
	if err != nil {
		return err
	}
	defer target.Follow()()
	proxy, err := web.StartProxy(c.Context(), listen, node, target.Credentials, slog.Default())
	if err != nil {
		return err
	}
	defer proxy.Close()
	if _, err := fmt.Fprintf(c.OutOrStdout(), "open %s\nCtrl-C ends it\n", proxy.URL); err != nil {
		return err
	}
	<-c.Context().Done()
	return nil
}
