package main

import (
	"errors"
	"time"

	"github.com/spf13/cobra"
)

// timeFlags are --every and --at, which say when a backup job or a check runs.
type timeFlags struct {
	command *cobra.Command
	every   time.Duration
	at      string
}

func addTimeFlags(c *cobra.Command, every time.Duration, everyUsage string) *timeFlags {
	f := &timeFlags{command: c}
	durationVar(c.Flags(), &f.every, "every", every, everyUsage)
	c.Flags().StringVar(&f.at, "at", "", "the time of day on the node, as `HH:MM`, or none to start now")
	return f
}

// applyTo changes a stored schedule, which is zero if there is none. A time of day stays only with whole days.
func (f *timeFlags) applyTo(everySeconds *int64, at *string) error {
	changed := f.command.Flags().Changed
	if changed("every") || *everySeconds == 0 {
		*everySeconds = int64(f.every / time.Second)
	}
	switch isWholeDays := f.every%(24*time.Hour) == 0; {
	case f.at == "none", !changed("at") && !isWholeDays:
		*at = ""
	case f.at != "":
		*at = f.at
	case changed("at"):
		return errors.New("the time after --at is empty: give one from 00:00 to 23:59, or none")
	}
	return nil
}
