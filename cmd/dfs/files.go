package main

import (
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"dfs/cmd/dfs/cli/shell/listing"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/posixclient"
)

// The commands that use files through the client library, without a mount.

func fileCommands() []*cobra.Command {
	return []*cobra.Command{newOpenCommand(), newReadCommand(), newWriteCommand(), newLsCommand(), newStatCommand(),
		newMkdirCommand(), newRmCommand(), newMvCommand(), newCpCommand(), newShellCommand()}
}

func newOpenCommand() *cobra.Command {
	var flagText, modeArg string
	cmd := fileCommand("open FILE", "open a file with POSIX flags and show the result",
		"  dfs open --flags rw,creat,excl --mode 0600 /notes/new\n  dfs open --flags r /notes/new", paths(1),
		func(c *cobra.Command, client *posixclient.Client, args []string) (err error) {
			flags, err := parse.OpenFlags(flagText)
			if err != nil {
				return usageError{err}
			}
			mode, err := parse.Mode(modeArg)
			if err != nil {
				return usageError{err}
			}
			f, err := client.Open(args[0], flags, mode)
			if err != nil {
				return err
			}
			defer closing(&err, f.Close)
			info, err := f.Stat()
			if err != nil {
				return err
			}
			st := info.Sys().(*syscall.Stat_t)
			_, err = fmt.Fprintf(c.OutOrStdout(), "path    %s\nflags   %s (%#o)\ninode   %d\nmode    %s (%#o)\nowner   %d:%d\nlinks   %d\nsize    %d\nblocks  %d of 512 bytes\noffset  0\n",
				escape.NameFor(c.OutOrStdout(), args[0]), flagText, flags, st.Ino, listing.Mode(st.Mode), st.Mode&0o7777, st.Uid, st.Gid, st.Nlink, st.Size, st.Blocks)
			return err
		})
	cmd.Flags().StringVar(&flagText, "flags", "r", "r, w or rw, and any of creat, excl, trunc, append, sync, dsync, directory, nofollow")
	cmd.Flags().StringVar(&modeArg, "mode", "0644", "permission bits of a file that is created, octal, before the umask")
	return cmd
}

func newReadCommand() *cobra.Command {
	var offset, length int64
	cmd := fileCommand("read FILE", "write a file's bytes to standard output",
		"  dfs read /notes/today\n  dfs read --offset 4096 --length 512 /disk.img", paths(1),
		func(c *cobra.Command, client *posixclient.Client, args []string) (err error) {
			if offset < 0 || length < -1 {
				return usageError{fmt.Errorf("--offset and --length must not be negative")}
			}
			f, err := client.Open(args[0], os.O_RDONLY, 0)
			if err != nil {
				return err
			}
			defer closing(&err, f.Close)
			if length < 0 {
				length = 1<<62 - offset
			}
			_, err = io.CopyBuffer(struct{ io.Writer }{c.OutOrStdout()}, io.NewSectionReader(f, offset, length), make([]byte, 1<<20))
			return err
		})
	offsetVar(cmd.Flags(), &offset, "offset", 0, "first byte to read")
	offsetVar(cmd.Flags(), &length, "length", -1, "bytes to read at most (default: to the end)")
	return cmd
}

func newWriteCommand() *cobra.Command {
	var offset, length int64
	var appending, noTrunc, exclusive bool
	var modeArg string
	cmd := fileCommand("write FILE", "write standard input to a file, durably",
		"  echo hello | dfs write /notes/today\n  dfs write --append /notes/today < more\n  dfs write --offset 4096 /disk.img < sector", paths(1),
		func(c *cobra.Command, client *posixclient.Client, args []string) (err error) {
			mode, err := parse.Mode(modeArg)
			if err != nil {
				return usageError{err}
			}
			flags := os.O_WRONLY | os.O_CREATE
			switch {
			case offset < 0 || length < -1:
				return usageError{fmt.Errorf("--offset and --length must not be negative")}
			case appending && c.Flags().Changed("offset"):
				return usageError{fmt.Errorf("--append and --offset exclude each other")}
			case appending:
				flags |= os.O_APPEND
			case !c.Flags().Changed("offset") && !noTrunc:
				flags |= os.O_TRUNC
			}
			if exclusive {
				flags |= os.O_EXCL
			}
			f, err := client.Open(args[0], flags, mode)
			if err != nil {
				return err
			}
			defer closing(&err, f.Close)
			if !appending {
				if _, err := f.Seek(offset, io.SeekStart); err != nil {
					return err
				}
			}
			in := c.InOrStdin()
			if length >= 0 {
				in = io.LimitReader(in, length)
			}
			return untilStopped(c.Context(), func() error {
				_, err := io.CopyBuffer(struct{ io.Writer }{f}, struct{ io.Reader }{in}, make([]byte, 1<<20))
				return err
			})
		})
	offsetVar(cmd.Flags(), &offset, "offset", 0, "byte at which to write; the rest of the file stays")
	offsetVar(cmd.Flags(), &length, "length", -1, "bytes to write at most (default: all of standard input)")
	cmd.Flags().BoolVarP(&appending, "append", "a", false, "write at the end")
	cmd.Flags().BoolVar(&noTrunc, "no-truncate", false, "keep the data after the written bytes")
	cmd.Flags().BoolVar(&exclusive, "exclusive", false, "fail if the file exists")
	cmd.Flags().StringVar(&modeArg, "mode", "0644", "permission bits of a new file, octal, before the umask")
	return cmd
}

func newLsCommand() *cobra.Command {
	var long, raw bool
	cmd := fileCommand("ls [PATH…]", "list directories", "  dfs ls /\n  dfs ls -l /notes\n  dfs ls -0 /notes | xargs -0 -n1 echo", operands{variadic: true},
		func(c *cobra.Command, client *posixclient.Client, args []string) error {
			format := listing.Short
			switch {
			case raw && (long || len(args) > 1):
				return usageError{fmt.Errorf("-0 prints only the names in one directory: leave out -l, and give one path")}
			case raw:
				format = listing.Raw
			case long:
				format = listing.Long
			}
			if len(args) == 0 {
				args = []string{"/"}
			}
			out := c.OutOrStdout()
			for i, path := range args {
				if len(args) > 1 {
					sep := ""
					if i > 0 {
						sep = "\n"
					}
					if _, err := fmt.Fprintf(out, "%s%s:\n", sep, escape.NameFor(out, path)); err != nil {
						return err
					}
				}
				if err := listing.Write(out, client, path, format); err != nil {
					return err
				}
			}
			return nil
		})
	cmd.Flags().BoolVarP(&long, "long", "l", false, "show mode, links, owner, size and time")
	cmd.Flags().BoolVarP(&raw, "zero", "0", false, "print unescaped names, each followed by a NUL byte")
	return cmd
}

func newStatCommand() *cobra.Command {
	return fileCommand("stat FILE", "show a file's attributes", "  dfs stat /notes/today", paths(1),
		func(c *cobra.Command, client *posixclient.Client, args []string) error {
			info, err := client.Lstat(args[0])
			if err != nil {
				return err
			}
			st := info.Sys().(*syscall.Stat_t)
			t := func(ts syscall.Timespec) string { return time.Unix(ts.Sec, ts.Nsec).Format(time.RFC3339Nano) }
			_, err = fmt.Fprintf(c.OutOrStdout(), "path    %s\ninode   %d\nmode    %s (%#o)\nowner   %d:%d\nlinks   %d\nsize    %d\nblocks  %d of 512 bytes\naccess  %s\nmodify  %s\nchange  %s\n",
				escape.NameFor(c.OutOrStdout(), args[0]), st.Ino, listing.Mode(st.Mode), st.Mode&0o7777, st.Uid, st.Gid, st.Nlink, st.Size, st.Blocks, t(st.Atim), t(st.Mtim), t(st.Ctim))
			return err
		})
}

func newRmCommand() *cobra.Command {
	var recursive bool
	cmd := fileCommand("rm PATH…", "remove files, and directories with -r", "  dfs rm /notes/old\n  dfs rm -r /build", operands{least: 1, variadic: true},
		func(c *cobra.Command, client *posixclient.Client, args []string) error {
			for _, path := range args {
				remove := client.Unlink
				if recursive {
					if _, err := client.Lstat(path); err != nil {
						return err
					}
					remove = client.RemoveAll
				}
				if err := remove(path); err != nil {
					return err
				}
			}
			return nil
		})
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "remove directories and their contents")
	return cmd
}

func newMvCommand() *cobra.Command {
	var noReplace, exchange bool
	cmd := fileCommand("mv OLD NEW", "move or rename a file or directory", "  dfs mv /notes/a /notes/b\n  dfs mv --exchange /live /next", paths(2),
		func(c *cobra.Command, client *posixclient.Client, args []string) error {
			var flags uint32
			if noReplace {
				flags |= posixclient.RenameNoReplace
			}
			if exchange {
				flags |= posixclient.RenameExchange
			}
			to := args[1]
			if info, err := client.Stat(to); err == nil && info.IsDir() && !exchange {
				if from, err := client.Lstat(args[0]); err == nil {
					to += "/" + from.Name()
				}
			}
			return client.Rename2(args[0], to, flags)
		})
	cmd.Flags().BoolVarP(&noReplace, "no-clobber", "n", false, "fail if NEW exists")
	cmd.Flags().BoolVar(&exchange, "exchange", false, "swap the two names atomically")
	return cmd
}
