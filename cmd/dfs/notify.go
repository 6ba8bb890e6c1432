package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/node/observe/notify"
)

func newNotifyCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "notify", Short: "get a message by e-mail, ntfy or webhook when something breaks",
		Long: `The nodes send one message when dfs status has shown a problem or a warning for a minute, a reminder
each day, and one message when all is well again. A mass deletion or overwrite causes one too.
Without a target, faults show at each login, and go to root's mail if the box has any.`,
		Example: "  dfs notify add -\n  dfs notify test",
	}
	wait := leaderGroup(c)
	c.AddCommand(newNotifyAddCommand(wait), newNotifyListCommand(wait), newNotifyRemoveCommand(wait),
		newNotifyTestCommand(wait))
	for _, command := range append([]*cobra.Command{c}, c.Commands()...) {
		command.Args = cobra.MatchAll(noMisplacedURL, command.Args)
	}
	return c
}

// noMisplacedURL refuses a URL in the wrong place, before another check repeats it with its secrets in an error.
func noMisplacedURL(c *cobra.Command, args []string) error {
	for i, arg := range args {
		if strings.Contains(arg, "://") && (c.Name() != "add" || i < len(args)-1) {
			return usage(c, errors.New("only dfs notify add takes a URL, one at a time; dfs notify ls shows the ids"))
		}
	}
	return nil
}

func newNotifyAddCommand(wait *time.Duration) *cobra.Command {
	var opt admin.NotifyOptions
	c := &cobra.Command{
		Use: "add [CLUSTER] URL", Short: "add a target, or change its settings",
		Long: `Add a target for notifications. With - as URL, it is asked for or read from standard input, where other users
cannot see it. It is one of these:

  smtp://USER:PASSWORD@HOST?to=ADDRESS    e-mail with STARTTLS; smtps:// for port 465; optional: &from=ADDRESS
  ntfy://HOST/TOPIC                       ntfy; ntfy://:TOKEN@HOST/TOPIC with a token; ntfy+http:// without TLS
  https://HOST/PATH                       a POST of JSON; also http://

Every node must be able to reach the target. If URL is a target already, a flag that is left out keeps its value.`,
		Example: `  dfs notify add -
  dfs notify add - < url.txt
  dfs notify add --heartbeat -`,
	}
	c.Flags().BoolVar(&opt.Heartbeat, "heartbeat", false, "send no messages, but fetch the URL while the cluster is healthy")
	durationVar(c.Flags(), &opt.After, "after", notify.DefaultAfter,
		"how long a problem must last; with --heartbeat, the time between pings")
	return operate(c, 1, wait, func(ctx context.Context, o *operator) (err error) {
		url := o.operands[0]
		if url == "-" {
			prompt := secretPrompt{first: "Paste the URL (it stays hidden): "}
			if url, err = prompt.read(c); err != nil {
				return err
			}
			if url, err = notify.ReadURL(strings.NewReader(url)); err != nil {
				return err
			}
		}
		target, err := notify.Parse(notify.Settings{URL: url, Heartbeat: opt.Heartbeat, After: opt.After})
		if err != nil {
			return usage(c, err)
		}
		if doubt := target.CheckKind(); doubt != nil {
			o.notice("warning: " + doubt.Error())
		}
		if !c.Flags().Changed("after") {
			opt.After = 0
		}
		t, err := o.client.AddNotifyTarget(ctx, url, opt)
		isHeartbeat := t.Kind == string(notify.Heartbeat)
		if isHeartbeat && !opt.Heartbeat && c.Flags().Changed("heartbeat") {
			return fmt.Errorf("the target stays a heartbeat: run dfs notify rm %s, and add it again", t.ID)
		}
		if err == nil && !isHeartbeat {
			o.warnOfAlarmCopy(ctx, notify.Settings{URL: url})
		}
		return o.printSuccess(err, "%s target %s: %s\ntry it with: dfs notify test\n", t.Kind, t.ID, t.Destination)
	})
}

func newNotifyListCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "ls [CLUSTER]", Short: "list the targets, without their secrets", Example: "  dfs notify ls"}
	asJSON := c.Flags().Bool("json", false, "print JSON")
	return operate(c, 0, wait, query(asJSON, (*admin.Client).NotifyTargets,
		table("ID\tKIND\tDESTINATION\tAFTER\tLAST MESSAGE\tERROR", func(t admin.NotifyTarget) string {
			sent := "-"
			if !t.Sent.IsZero() {
				sent = t.Sent.Format("2006-01-02 15:04:05 UTC")
			}
			return fmt.Sprintf("%s\t%s\t%s\t%gs\t%s\t%s", t.ID, t.Kind, t.Destination, t.AfterSeconds, sent, t.Error)
		})))
}

func newNotifyRemoveCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "rm [CLUSTER] ID", Short: "remove a target", Example: "  dfs notify rm 3fa9c1"}
	return operate(c, 1, wait, func(ctx context.Context, o *operator) error {
		err := o.client.RemoveNotifyTarget(ctx, o.operands[0])
		return o.printSuccess(err, "removed target %s\n", o.operands[0])
	})
}

func newNotifyTestCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{
		Use: "test [CLUSTER]", Short: "have the leader send a test message to every target", Example: "  dfs notify test",
	}
	return operate(c, 0, wait, func(ctx context.Context, o *operator) error {
		targets, err := o.client.NotifyTargets(ctx)
		if err != nil {
			return err
		}
		if len(targets) == 0 {
			return errors.New("there is no target: add one with dfs notify add URL")
		}
		outcomes := make([]error, len(targets))
		var tests sync.WaitGroup
		for i, t := range targets {
			tests.Go(func() { outcomes[i] = o.client.TestNotifyTarget(ctx, t.ID) })
		}
		tests.Wait()
		for i, t := range targets {
			outcome := "sent"
			if outcomes[i] != nil {
				outcome = "FAILED: " + outcomes[i].Error()
				err = fmt.Errorf("not every target got the message; to correct a URL, run dfs notify rm %s and add it again", t.ID)
			}
			o.printf("%s %s: %s\n", t.ID, t.Destination, outcome)
		}
		return err
	})
}
