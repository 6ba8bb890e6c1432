package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/client/encryptionrpc"
)

type encryptionSetFlags struct {
	mode                       string
	passphrase, newRecoveryKey bool
}

func newEncryptionSetCommand(wait *time.Duration) *cobra.Command {
	var f encryptionSetFlags
	c := &cobra.Command{
		Use: "set [CLUSTER]", Short: "change how the cluster is unlocked, its passphrase or its recovery key",
		Long: `Change how members are unlocked after a boot. With peers, any two members unlock each other. With manual, they
wait until someone runs dfs unlock on one of them. A passphrase implies manual, unless you have given --unlock peers.

A new passphrase is asked for, or read from standard input. It needs at least 12 characters.

A member or disk that is away follows when it is back. Until then, the old passphrase and the old recovery key open it.`,
		Example: "  dfs encryption set --unlock manual\n  dfs encryption set --passphrase\n  dfs encryption set --new-recovery-key",
	}
	c.Flags().StringVar(&f.mode, "unlock", "", "peers or manual")
	c.Flags().BoolVar(&f.passphrase, "passphrase", false, "set or replace the passphrase for dfs unlock")
	c.Flags().BoolVar(&f.newRecoveryKey, "new-recovery-key", false, "replace the recovery key, and print the new one")
	return operate(c, 0, wait, func(ctx context.Context, o *operator) error {
		return f.run(ctx, &settingsChange{command: c, operator: o, wait: *wait})
	})
}

func (f encryptionSetFlags) run(ctx context.Context, change *settingsChange) error {
	switch mode := strings.ToLower(strings.TrimSpace(f.mode)); {
	case mode == "peers", mode == "manual":
		change.request.Manual = new(mode == "manual")
	case mode != "":
		return usage(change.command, errors.New(errors.KindInvalid, "--unlock is peers or manual"))
	case !f.passphrase && !f.newRecoveryKey:
		return usage(change.command, errors.New(errors.KindInvalid, "give --unlock, --passphrase or --new-recovery-key"))
	}
	err := change.check(ctx)
	if lacksPassphrase := errors.Is(err, errors.KindNotExist); lacksPassphrase || err == nil && f.passphrase {
		err = change.askPassphrase()
	}
	if err == nil && f.newRecoveryKey {
		err = change.makeRecoveryKey()
	}
	if err == nil {
		err = change.commit(ctx)
	}
	if err == nil {
		change.printResult()
	}
	return err
}

// settingsChange is one change of the settings of encryption.
type settingsChange struct {
	command     *cobra.Command
	operator    *operator
	wait        time.Duration
	request     encryptionrpc.Request
	recoveryKey string   // "" unless it is new
	behind      []string // the members that have not followed yet
}

func (s *settingsChange) send(ctx context.Context, checkOnly bool) (encryptionrpc.Changed, error) {
	if !s.operator.usesTLS() {
		return encryptionrpc.Changed{}, errors.New(errors.KindInvalid,
			"encryption needs a cluster with TLS: see dfs secure --help")
	}
	s.request.CheckOnly = checkOnly
	return encryptionrpc.Change(ctx, s.operator.target, s.wait, s.request)
}

func (s *settingsChange) check(ctx context.Context) error {
	_, err := s.send(ctx, true)
	return err
}

func (s *settingsChange) makeRecoveryKey() (err error) {
	s.recoveryKey, s.request.Recovery, err = vault.NewRecoveryKey()
	return err
}

// askPassphrase asks a terminal again after a mistake. Empty lines give up.
func (s *settingsChange) askPassphrase() error {
	_, isTerminal := terminalOf(s.command)
	for {
		typed, err := readTyped(s.command, fmt.Sprintf("New passphrase (at least %d characters): ", vault.PassphraseRunesMin))
		if err != nil {
			return err
		}
		mistake := vault.CheckPassphrase(typed)
		if mistake == nil && isTerminal {
			again, err := readTyped(s.command, "The same again: ")
			if err != nil {
				return err
			}
			if again != typed {
				mistake = errors.New(errors.KindInvalid, "the passphrases differ")
			}
		}
		switch {
		case mistake == nil:
			s.request.Passphrase, err = vault.NewPassphrase(typed)
			return err
		case !isTerminal:
			return usageError{errors.New(errors.KindInvalid, "%w; nothing was changed", mistake)}
		}
		s.command.PrintErrf("dfs: %v\n", mistake)
	}
}

// commit shows a new recovery key first. Otherwise an interruption could leave a cluster whose key nobody has seen.
func (s *settingsChange) commit(ctx context.Context) error {
	if s.recoveryKey != "" {
		if err := s.check(ctx); err != nil {
			return err
		}
		if err := showRecoveryKey(s.command, s.recoveryKey); err != nil {
			return err
		}
	}
	changed, err := s.send(ctx, false)
	if err != nil && s.recoveryKey != "" {
		return errors.New(errors.KindOf(err), "%w\nthe key above may not be in force: keep it and any earlier one, "+
			"and find the right one with dfs unlock --check", err)
	}
	s.behind = changed.Behind
	return err
}

func (s *settingsChange) printResult() {
	o, status := s.operator, "dfs encryption status"+configArgument(s.command)
	if s.recoveryKey != "" {
		o.printf("The recovery key is replaced. Keep the old one until no store or disk has it (see: %s).\n", status)
	}
	if s.request.Passphrase.Public != "" {
		o.printf("The passphrase is set.\n")
	}
	switch {
	case s.request.Manual == nil && s.request.Passphrase.Public != "":
		o.printf("After a power cut, the cluster waits for it, unless you have chosen --unlock peers.\n")
	case s.request.Manual == nil:
	case *s.request.Manual:
		o.printf("After a power cut, the cluster now waits until you run dfs unlock on a member.\n")
	default:
		o.printf("After a power cut, any two members now unlock each other.\n")
	}
	if len(s.behind) > 0 {
		o.printf("The change is not complete until these members have followed: %s (see: %s).\n",
			strings.Join(s.behind, ", "), status)
	}
}
