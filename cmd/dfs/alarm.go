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

// passwordDir is the RuntimeDirectory of dfs.service; see watch.Options.PasswordDir.
const passwordDir = "/run/dfs-alarm"

func newAlarmCommand() *cobra.Command {
	return &cobra.Command{
		Use: "alarm", Short: "notify when the only node is down; dfs-alarm.service runs this", Hidden: true, Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			configured, err := config.Load(config.SystemDir)
			if err != nil {
				return err
			}
			log := slog.New(slog.NewTextHandler(c.ErrOrStderr(), nil))
			if setup.IsEncrypted(configured) {
				if err := watch.DropPasswords(configured.CredentialsDir()); err != nil {
					log.Warn("cannot take the targets' passwords off the system disk", "error", err)
				}
			}
			watch.RunAlarm(c.Context(), watch.Options{Node: configured.ServerValue("id"), AlarmDir: configured.CredentialsDir(),
				PasswordDir: passwordDir, Status: (&setup.StoreDisk{Config: configured}).Status, Send: (*notify.Target).Send, Log: log})
			return nil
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

// warnOfAlarmCopy says what an encrypted lone box does with a new target.
func (o *operator) warnOfAlarmCopy(ctx context.Context, target notify.Settings) {
	switch s, err := o.client.StatusWithEncryption(ctx); {
	case err != nil || s.Encryption == nil || len(s.Nodes) != 1:
	case target.HasPassword():
		o.notice("the box keeps this password off its system disk, so the target hears nothing from a boot until dfs unlock. " +
			"To be told of a locked box, add a heartbeat or a target without a password")
	default:
		o.notice("warning: to report a dead or locked store, the box keeps this URL unencrypted on its system disk. " +
			"Whoever gets that disk can use the URL, so use one that serves only for these messages")
	}
}
