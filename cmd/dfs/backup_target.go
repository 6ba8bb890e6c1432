package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"dfs/internal/base/parse"
	"dfs/internal/cli/gcpace"
	"dfs/internal/ops/backup/repo"
	"dfs/internal/ops/backup/target"
)

// targetFlags opens the TARGET of a command.
type targetFlags struct {
	command *cobra.Command
	rate    string
}

// repositoryFlags have no meaning for a chain or a pipe.
var repositoryFlags = []string{"limit-rate", "percent", "keep-daily", "keep-weekly", "keep-monthly", "keep-yearly"}

func addTargetFlags(c *cobra.Command) *targetFlags {
	f := &targetFlags{command: c}
	c.Flags().StringVar(&f.rate, "limit-rate", "", "transfer at most `SIZE` bytes per second, such as 2M")
	return f
}

// options returns the rate limit and the user's credentials.
func (f *targetFlags) options(a target.Address) (o target.Options, err error) {
	if f.command.Flags().Changed("limit-rate") {
		if o.BytesPerSecond, err = parse.Size(f.rate); err != nil || o.BytesPerSecond < target.RateMin {
			return o, usage(f.command, fmt.Errorf("--limit-rate must be a size such as 2M, and at least %s",
				parse.SizeText(target.RateMin)))
		}
	}
	o.Credentials, err = target.FindCredentials(a, os.Getenv)
	return o, err
}

// repositoryAction is a command's work on an open repository.
type repositoryAction func(context.Context, *operator, *repo.Repository) error

// onRepository returns an action that opens the first operand.
func (f *targetFlags) onRepository(run repositoryAction) action {
	return func(ctx context.Context, o *operator) error {
		a, err := target.Parse(o.operands[0])
		if err != nil {
			return usage(f.command, err)
		}
		options, err := f.options(a)
		if err != nil {
			return err
		}
		r, err := repo.Dial(ctx, a, options)
		if err != nil {
			return err
		}
		defer r.Target.Close()
		gcpace.ForBuffers()
		return run(ctx, o, r)
	}
}

// either returns an action that chooses by the format of the first operand.
func (f *targetFlags) either(onRepository repositoryAction, onChain action) action {
	return func(ctx context.Context, o *operator) error {
		if a, err := target.Parse(o.operands[0]); err == nil && o.operands[0] != standardStream && repo.At(a) {
			return f.onRepository(onRepository)(ctx, o)
		}
		for _, name := range repositoryFlags {
			if f.command.Flags().Changed(name) {
				return usage(f.command, fmt.Errorf("--%s needs a repository, and %s is none: "+
					"mount its disk, or create one with dfs backup init", name, o.operands[0]))
			}
		}
		return onChain(ctx, o)
	}
}
