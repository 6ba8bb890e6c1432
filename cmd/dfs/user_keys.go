package main

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/internal/auth/account"
	"dfs/internal/base/escape"
	"dfs/internal/client/accountrpc"
	"dfs/share"
	"dfs/share/sftpd"
)

func newUserKeyCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "key", Short: "add, list and remove the SSH keys of an account", Args: noArgs,
		Example: "  dfs user key add anna id_ed25519.pub\n  dfs user key ls anna",
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() }}
	add := &cobra.Command{Use: "add [CLUSTER] NAME FILE", Short: "let the public keys in FILE log in; - is standard input",
		Example: "  dfs user key add anna id_ed25519.pub"}
	ls := &cobra.Command{Use: "ls [CLUSTER] NAME", Short: "list the keys", Example: "  dfs user key ls anna"}
	rm := &cobra.Command{Use: "rm [CLUSTER] NAME KEY", Short: "remove the key with that fingerprint or comment",
		Example: "  dfs user key rm anna anna@laptop"}
	c.AddCommand(
		operateOnAccounts(add, 2, wait, func(ctx context.Context, o *operator, accounts *accountrpc.Client) error {
			keys, err := readPublicKeys(add, o.operands[1])
			if err != nil {
				return usageError{err}
			}
			return o.printKeys(accounts.Change(ctx, accountrpc.Change{Name: o.operands[0], AddKeys: keys}))
		}),
		operateOnAccounts(ls, 1, wait, func(ctx context.Context, o *operator, accounts *accountrpc.Client) error {
			return o.printKeys(findAccount(ctx, accounts, o.operands[0]))
		}),
		operateOnAccounts(rm, 2, wait, func(ctx context.Context, o *operator, accounts *accountrpc.Client) error {
			key := strings.TrimSpace(o.operands[1])
			if key == "" {
				return usage(rm, errEmptyKey)
			}
			return o.printKeys(accounts.Change(ctx, accountrpc.Change{Name: o.operands[0], RemoveKey: key}))
		}))
	return c
}

var errEmptyKey = errors.New("KEY is empty: give a fingerprint or a comment from dfs user key ls")

// printKeys prints the keys of the account that a call has returned, or returns the call's error.
func (o *operator) printKeys(a accountrpc.Account, err error) error {
	if err == nil {
		table("FINGERPRINT\tCOMMENT", func(k account.Key) string {
			return k.Fingerprint + "\t" + escape.Line(k.Comment)
		})(o, a.Keys)
	}
	return err
}

// readPublicKeys reads keys in the format of authorized_keys. operand is a file, "-" for standard input, or a key.
func readPublicKeys(c *cobra.Command, operand string) ([]account.Key, error) {
	if operand == "-" {
		return parsePublicKeys(c.Context(), "standard input", c.InOrStdin())
	}
	f, err := os.Open(operand)
	if err == nil {
		defer func() { _ = f.Close() }()
		return parsePublicKeys(c.Context(), operand, f)
	}
	if isPasted := strings.Contains(operand, " AAAA") || strings.Contains(operand, "KEY-----"); isPasted {
		return parsePublicKeys(c.Context(), "the argument", strings.NewReader(operand))
	}
	return nil, err
}

func parsePublicKeys(ctx context.Context, name string, content io.Reader) ([]account.Key, error) {
	var keys []account.Key
	err := untilStopped(ctx, func() error {
		return share.ParseLogins(name, content, func(line string) error {
			key, err := sftpd.ParseKey(line)
			keys = append(keys, key)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	return keys, nil
}
