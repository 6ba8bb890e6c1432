package main

import (
	"context"
	stderrors "errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"dfs/backup/backupset"
	"dfs/backup/target"
	"dfs/cmd/dfs/cli/gcpace"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
)

// targetFlags opens the TARGET of a command.
type targetFlags struct {
	command *cobra.Command
	rate    string
	chain   bool // read the chain, although its directory is a repository too
}

// repositoryFlags have no meaning for a chain or a pipe.
var repositoryFlags = []string{"limit-rate", "percent", "keep-daily", "keep-weekly", "keep-monthly", "keep-yearly"}

var retentionFlags = []string{"keep", "keep-daily", "keep-weekly", "keep-monthly", "keep-yearly"}

func addTargetFlags(c *cobra.Command) *targetFlags {
	f := &targetFlags{command: c}
	c.Flags().StringVar(&f.rate, "limit-rate", "", "transfer at most `SIZE` bytes per second, such as 2M")
	return f
}

// withChainFlag defines --chain, for a command that reads backups.
func (f *targetFlags) withChainFlag() *targetFlags {
	f.command.Flags().BoolVar(&f.chain, "chain", false, "read the chain that TARGET held before it became a repository")
	return f
}

// options returns the rate limit and the user's credentials.
func (f *targetFlags) options(a target.Address) (o target.Options, err error) {
	if f.command.Flags().Changed("limit-rate") && f.rate != "none" {
		if o.BytesPerSecond, err = parse.Size(f.rate); err != nil {
			return o, usage(f.command, fmt.Errorf("--limit-rate must be a size such as 2M: %w", err))
		}
		if o.BytesPerSecond < target.RateMin {
			return o, usage(f.command, fmt.Errorf("--limit-rate must be at least %s", parse.SizeText(target.RateMin)))
		}
	}
	o.Credentials, err = target.FindCredentials(a, os.Getenv)
	return o, err
}

// printEndpoint comes before the first contact, so that a refusal by the wrong server explains itself.
func (o *operator) printEndpoint(c target.Credentials) {
	if text := c.DescribeEndpoint(); text != "" {
		o.notice(text)
	}
}

// openRepository opens the first operand, which must be a repository.
func (f *targetFlags) openRepository(ctx context.Context, o *operator) (*backupset.Repository, error) {
	a, err := target.Parse(o.operands[0])
	if err != nil {
		return nil, usage(f.command, err)
	}
	options, err := f.options(a)
	if err != nil {
		return nil, err
	}
	gcpace.ForBuffers()
	r, err := backupset.OpenRepository(ctx, a, options, o.observer())
	return r, explainChain(o.operands[0], err)
}

// explainChain replaces the error of a command that needs a repository or a backup in it, if its TARGET holds a chain.
func explainChain(path string, err error) error {
	if stderrors.Is(err, backupset.ErrNoBackups) && backupset.HoldsChain(path) {
		return errors.New(errors.KindOf(err), "the first backup into the repository in %s has not finished, so its "+
			"chain has the newest backups. To read them, add --chain to ls, verify, extract or restore", escape.Name(path))
	}
	if err == nil || backupset.IsRepository(path) || !backupset.HoldsChain(path) {
		return err
	}
	return errors.New(errors.KindOf(err), "%s holds a chain of backups, and no repository; the next dfs backup into it "+
		"creates one beside the chain", escape.Name(path))
}

// backups is the open TARGET of a command.
type backups struct {
	backupset.Set
	inRepository bool // some flags and some wording depend on the format
	isEncrypted  bool // a repository that has recipients
}

// open returns an action that opens the first operand, and passes it to run.
func (f *targetFlags) open(run func(context.Context, *operator, backups) error) action {
	return func(ctx context.Context, o *operator) error {
		path := o.operands[0]
		if backupset.IsRepository(path) && !f.chain {
			if backupset.HoldsChain(path) {
				o.notice(escape.Name(path) + " also holds older backups in a chain, which dfs never prunes. To read " +
					"them, add --chain to ls, verify, extract or restore: dfs backup ls --chain " + escape.ShellWord(path))
			}
			r, err := f.openRepository(ctx, o)
			if err != nil {
				return err
			}
			defer r.Close()
			return explainChain(path, run(ctx, o, backups{Set: r, inRepository: true, isEncrypted: r.IsEncrypted()}))
		}
		for _, name := range repositoryFlags {
			if err := exclusiveFlags(f.command, "chain", name); err != nil {
				return err
			}
			if f.command.Flags().Changed(name) {
				advice := explainChain(path, stderrors.New("mount its disk, or create one with dfs backup init"))
				return usage(f.command, fmt.Errorf("--%s needs a repository, and %s is none: %w", name, path, advice))
			}
		}
		chain := backupset.Chain{
			Path:     path,
			Observer: o.observer(),
			Stdin:    func() (io.Reader, error) { return openStdin(f.command) },
			Stdout:   interruptibleOutput{ctx, o.out},
		}
		return run(ctx, o, backups{Set: chain})
	}
}
