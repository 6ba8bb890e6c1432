package main

import (
	"context"
	stderrors "errors"
	"fmt"

	"github.com/spf13/cobra"

	"dfs/cmd/dfs/cli/wizard/dialog"
)

// confirmRisk shows a risk, and fails unless the user accepts it: at a terminal, or with the command's flag --yes.
func (o *operator) confirmRisk(ctx context.Context, c *cobra.Command, risk, question string) error {
	hasYes, err := c.Flags().GetBool("yes")
	if err != nil {
		return err
	}
	if _, isTerminal := terminalOf(c); !isTerminal && !hasYes {
		return usageError{fmt.Errorf("nothing was changed: %s; to go on, add --yes", risk)}
	}
	o.notice(risk)
	if hasYes {
		return nil
	}
	isYes, err := dialog.New(c.InOrStdin(), c.ErrOrStderr()).Confirm(ctx, question, "no")
	if err == nil && !isYes {
		err = stderrors.New("nothing was changed")
	}
	return err
}
