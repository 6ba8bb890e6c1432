package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"

	"github.com/spf13/cobra"

	"dfs/blockstore"
	"dfs/internal/auth/pki"
	"dfs/internal/client/config"
	"dfs/node/observe/console"
	"dfs/node/observe/web"
	"dfs/recovery/diskuse"
)

func newConsoleCommand() *cobra.Command {
	var listen string
	c := &cobra.Command{
		Use: "console [HOST:PORT]", Short: "serve the web console on this machine",
		Long: `Serve the web console with this machine's credentials, until Ctrl-C. Only an admin sees paths.

With HOST:PORT, forward to the --http address of that node instead. Its console also has the node's log and
the charts of the last hour, lacks the largest folders, and needs the role monitor or admin.

The printed address contains a secret, so that other users of this machine cannot use the credentials.`,
		Example: "  dfs console\n  dfs console --listen 127.0.0.1:7481 10.0.0.1:7480",
	}
	c.Flags().StringVar(&listen, "listen", "127.0.0.1:0", "the loopback host:port for the browser; the port 0 is any free one")
	local := operate(c, 0, new(consoleLeaderWait), func(_ context.Context, o *operator) error {
		return runLocalConsole(c, listen, o)
	}).RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		switch {
		case len(args) == 0:
			return local(c, nil)
		case c.Flags().Changed("cluster"):
			return usage(c, errors.New("give either --cluster or the --http address of a node"))
		}
		return runConsoleProxy(c, listen, args[0])
	}
	return c
}

// runLocalConsole serves the page from this process, so no node needs --http.
func runLocalConsole(c *cobra.Command, listen string, o *operator) error {
	role := pki.RoleAdmin // a plain cluster hides nothing
	if creds := o.target.Credentials; creds != nil {
		switch own := creds.Identity().Role; own {
		case pki.RoleClient, pki.RoleShare:
			return errors.New("the role " + string(own) + " may not see the cluster's state: run dfs console on a node, " +
				"or log in with a token from: dfs token create --role monitor")
		case pki.RoleMonitor, pki.RoleMount:
			role = pki.RoleMonitor
		}
	}
	page := console.New(c.Context(), "", withPooledSizes(c.Context(), o.client, o.target), new(console.Events))
	page.ShowFolders(c.Context(), o.largestFolders)
	proxy, err := web.StartLocal(listen, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page.ServeHTTP(w, r.WithContext(web.WithRole(r.Context(), role)))
	}), slog.Default())
	if err != nil {
		return err
	}
	go page.Sample(c.Context())
	return offerConsole(c, proxy)
}

// largestFolders counts as dfs du does, but takes no snapshot. A node's console lacks it, because a count needs memory
// for each file.
func (o *operator) largestFolders(ctx context.Context) (folders []console.Folder, _ error) {
	source, err := o.cluster().OpenSnapshots(ctx)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	dirs, err := diskuse.Directories(ctx, source.Logical(), "/", blockstore.Live)
	if err != nil {
		return nil, err
	}
	for _, row := range largestDirs(dirs, duDepth, duTop)[1:] {
		folders = append(folders, console.Folder{Path: row.Path, Bytes: row.Bytes, HeldBytes: row.HeldBytes})
	}
	return folders, nil
}

func runConsoleProxy(c *cobra.Command, listen, node string) error {
	if _, _, err := net.SplitHostPort(node); err != nil {
		return usage(c, fmt.Errorf("%q is not the --http address of a node, such as 10.0.0.1:7480: leave it out", node))
	}
	if !hasConfig(c) {
		return usageError{errors.New("this machine has no credentials: run dfs login; " +
			"for a plain cluster, run dfs console -c CLUSTER")}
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
	return offerConsole(c, proxy)
}

// offerConsole prints the console's address, and closes the console when the command is interrupted.
func offerConsole(c *cobra.Command, proxy *web.Proxy) error {
	defer proxy.Close()
	host, _ := os.Hostname() // only for the hint
	text := fmt.Sprintf("open %s\nfor a browser on another machine, first run there: ssh -N -L %[2]s:%[2]s %s\nCtrl-C ends it\n",
		proxy.URL, proxy.Addr, host)
	if err := say(c, text); err != nil {
		return err
	}
	<-c.Context().Done()
	return nil
}
