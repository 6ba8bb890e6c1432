package main

import (
	stderrors "errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/fileserver/mounting"
	"dfs/host/systemd"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
)

// exitUmountFailed is the exit code of umount(8) for a failed unmount. umount(8) passes its helper's code on.
const exitUmountFailed = 32

// helperPath replaces the PATH that mount(8) and umount(8) remove. A helper runs systemctl.
const helperPath = "/usr/local/bin:/usr/bin:/bin"

// commandFor returns the command that this program is when it is called by name.
func commandFor(name string) *cobra.Command {
	switch {
	case slices.Contains(mounting.MountHelpers, name):
		return newMountHelper(name)
	case slices.Contains(mounting.UmountHelpers, name):
		return newUmountHelper(name)
	}
	return newRoot()
}

// newHelper returns a command with the flags that mount(8) and umount(8) pass to every helper.
func newHelper(use, short string, operands int) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Args: exactArgs(operands), SilenceUsage: true, SilenceErrors: true}
	c.SetFlagErrorFunc(usage)
	c.Flags().BoolP("no-mtab", "n", false, "ignored")
	c.Flags().StringP("types", "t", "", "ignored")
	c.Flags().BoolP("verbose", "v", false, "say what was done")
	namespace := c.Flags().StringP("namespace", "N", "", "refused: use nsenter(1)")
	c.PreRunE = func(*cobra.Command, []string) error {
		if *namespace != "" {
			return usageError{stderrors.New("dfs cannot act in another mount namespace (-N): " +
				"run the command there, with nsenter --mount=/proc/PID/ns/mnt")}
		}
		if os.Getenv("PATH") == "" {
			return os.Setenv("PATH", helperPath)
		}
		return nil
	}
	return c
}

// helperOutput returns where a helper reports success: nowhere, unless -v was given.
func helperOutput(c *cobra.Command) io.Writer {
	if c.Flag("verbose").Changed {
		return c.OutOrStdout()
	}
	return io.Discard
}

func newMountHelper(name string) *cobra.Command {
	c := newHelper(name+" CLUSTER DIR", "mount a cluster for mount(8); see dfs mount --help for the options", 2)
	options := c.Flags().StringArrayP("options", "o", nil, "mount options")
	sloppy := c.Flags().BoolP("sloppy", "s", false, "ignore unknown mount options")
	fake := c.Flags().BoolP("fake", "f", false, "do nothing")
	c.RunE = func(c *cobra.Command, args []string) error {
		if *fake {
			return nil
		}
		mount := newMountCommand()
		mount.SilenceUsage, mount.SilenceErrors = true, true
		mount.SetOut(helperOutput(c))
		mount.SetArgs([]string{"--option=" + strings.Join(*options, ","), fmt.Sprint("--sloppy=", *sloppy), "--", args[0], args[1]})
		return mount.ExecuteContext(c.Context())
	}
	return c
}

// hurriedFlushWait bounds the flush of umount -f and umount -l, which people use on a mount that hangs.
const hurriedFlushWait = 5 * time.Second

func newUmountHelper(name string) *cobra.Command {
	c := newHelper(name+" DIR", "flush and detach a mount for umount(8)", 1)
	lazy := c.Flags().BoolP("lazy", "l", false, "detach even if the mount is in use or the flush fails")
	force := c.Flags().BoolP("force", "f", false, "if the mount is in use or the flush fails, fail all waiting calls and detach")
	readOnly := c.Flags().BoolP("read-only", "r", false, "if the mount is in use, remount it read-only")
	c.RunE = func(c *cobra.Command, args []string) error {
		how := mounting.SystemUnmount{Wait: time.Minute, Lazy: *lazy, Force: *force, ReadOnly: *readOnly}
		how.AtShutdown = systemd.IsShuttingDown(c.Context())
		if *lazy || *force {
			how.Wait = hurriedFlushWait
		}
		err := how.Run(c.Context(), args[0])
		if stderrors.Is(err, mounting.ErrUnflushed) {
			err = fmt.Errorf("%w; see `dfs status`, try again, or leave the unsent files to the next mount with umount -f", err)
		}
		if err != nil {
			return &childError{code: exitUmountFailed, text: err.Error()}
		}
		_, err = fmt.Fprintf(helperOutput(c), "%s is flushed\n", escape.Line(args[0]))
		return err
	}
	return c
}

func newInstallHelpersCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "install-helpers",
		Short: "let mount(8) and umount(8) call dfs",
		Long: `Make the symbolic links to this program that mount(8) and umount(8) look for. With them a line of /etc/fstab
can have the type dfs, and umount(8) and a shutdown wait until everything is durable.

Run it as root, once on each machine that mounts, after putting dfs in its final place.`,
		Example: "  sudo dfs install-helpers\n  sudo dfs install-helpers --remove",
		Args:    noArgs,
	}
	dir := c.Flags().String("dir", mounting.HelperDir, "the directory of the links")
	remove := c.Flags().Bool("remove", false, "remove the links")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if *remove {
			links, err := mounting.RemoveHelpers(*dir)
			return stderrors.Join(err, printEach(c, "removed ", links, ""))
		}
		program, err := os.Executable()
		if err != nil {
			return errors.New(errors.KindIO, "finding this program: %w", err)
		}
		links, err := mounting.InstallHelpers(*dir, program)
		return stderrors.Join(err, printEach(c, "", links, " -> "+program))
	}
	return c
}

func printEach(c *cobra.Command, before string, items []string, after string) error {
	for _, item := range items {
		if _, err := fmt.Fprintln(c.OutOrStdout(), escape.Line(before+item+after)); err != nil {
			return err
		}
	}
	return nil
}
