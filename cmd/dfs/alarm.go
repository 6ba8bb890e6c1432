package main

import (
	"context"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"dfs/host/setup"
	"dfs/internal/client/config"
	"dfs/node/observe/notify"
	"dfs/node/watch"
)

func newAlarmCommand() *cobra.Command {
	return &cobra.Command{
		Use: "alarm", Short: "notify when the only node is down; dfs-alarm.service runs this", Hidden: true, Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			configured, err := config.Load(config.SystemDir)
			if err == nil {
				watch.RunAlarm(c.Context(), watch.Options{Node: configured.ServerValue("id"), AlarmDir: configured.CredentialsDir(),
					Status: (&setup.StoreDisk{Config: configured}).Status, Send: (*notify.Target).Send,
					Log: slog.New(slog.NewTextHandler(c.ErrOrStderr(), nil))})
			}
			return err
		},
	}
}

func newBulletinCommand() *cobra.Command {
	return &cobra.Command{
		Use: "bulletin", Short: "show faults at each login; dfs-bulletin.service runs this", Hidden: true, Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			configured, err := config.Load(config.SystemDir)
			if err != nil || configured.IsStorage() { // a storage node may not read the status
				return err
			}
			bulletin := watch.Bulletin{Node: configured.ServerValue("id"), AlarmDir: configured.CredentialsDir(),
				File: "/run/motd.d/dfs", Status: (&setup.StoreDisk{Config: configured}).Status, Mail: notify.MailRoot,
				Log: slog.New(slog.NewTextHandler(c.ErrOrStderr(), nil))}
			bulletin.Run(c.Context())
			return nil
		},
	}
}

// alarmDir returns "" unless this is the node of dfs.service, which starts the alarm. configured may be nil.
func alarmDir(configured *config.Config) string {
	if configured == nil || configured.Dir != config.SystemDir || os.Getenv("NOTIFY_SOCKET") == "" {
		return ""
	}
	return configured.CredentialsDir()
}

// warnOfAlarmCopy names the exception that a new target makes to the encryption of a lone box.
func (o *operator) warnOfAlarmCopy(ctx context.Context) {
	if s, err := o.client.StatusWithEncryption(ctx); err == nil && s.Encryption != nil && len(s.Nodes) == 1 {
		o.notice("warning: to report a dead or locked store, the box keeps this URL unencrypted on its system disk. " +
			"Whoever gets that disk can read any password in the URL, so use one that serves only for these messages")
	}
}
