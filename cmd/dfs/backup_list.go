package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/backupset"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/vocab/leaveout"
	"dfs/wal"
)

// backupRow is one backup in the output of dfs backup ls --json.
type backupRow struct {
	Number    int       `json:"number"`
	File      string    `json:"file"`
	Bytes     int64     `json:"bytes"`
	Cluster   string    `json:"cluster"`
	Volume    uint64    `json:"volume"`
	Snapshot  string    `json:"snapshot"`
	Time      time.Time `json:"time,omitzero"`
	Full      bool      `json:"full"`
	Base      int       `json:"base,omitempty"`
	UsedBytes uint64    `json:"used_bytes"`
	Encrypted bool      `json:"encrypted"`
	Fsck      string    `json:"fsck,omitempty"`
	Error     string    `json:"error,omitempty"`

	LeftOut leaveout.Totals `json:"left_out,omitzero"`
}

var verdictWords = map[backup.Verdict]string{backup.Passed: "passed", backup.Failed: "failed"}

func newBackupListCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "ls TARGET", Short: "list the backups in a target",
		Long: `List the backups in TARGET, oldest first. ADDED, or SIZE in a chain, is what the run wrote. RESTORES
is the space that a restore needs. No data is read; dfs backup verify reads everything.`,
		Example: "  dfs backup ls /backup/dfs",
	}
	asJSON := c.Flags().Bool("json", false, "print the list as JSON")
	flags := &targetFlags{command: c}
	return offline(c, 1, flags.withChainFlag().open(func(ctx context.Context, o *operator, in backups) error {
		listing, err := in.List(ctx)
		switch {
		case err != nil:
			return err
		case *asJSON:
			return o.printJSON(backupRows(listing.Backups))
		case in.inRepository:
			table("NUMBER\tTAKEN\tSTATE\tADDED\tRESTORES\tSNAPSHOT", repositoryLine)(o, listing.Backups)
		default:
			table("NUMBER\tTAKEN\tKIND\tSIZE\tRESTORES\tSNAPSHOT", chainLine)(o, listing.Backups)
		}
		return listing.Explain(ctx)
	}))
}

func backupRows(list []backupset.Backup) []backupRow {
	rows := []backupRow{}
	for _, b := range list {
		row := backupRow{Number: b.Number, File: b.Path, Bytes: b.Bytes, Base: b.Base, Fsck: verdictWords[b.Verdict],
			LeftOut: b.LeftOut}
		if h := b.Header; h != (archive.Header{}) {
			row.Cluster = h.Cluster
			row.Volume = h.Volume
			row.Snapshot = h.Name
			row.Time = h.Snapshot.Time()
			row.Full = h.Full()
			row.UsedBytes = h.UsedBlocks * wal.BlockSize
			row.Encrypted = h.Encrypted()
		}
		if b.Err != nil {
			row.Error = b.Err.Error()
		}
		rows = append(rows, row)
	}
	return rows
}

func chainLine(b backupset.Backup) string {
	switch {
	case b.State == backupset.Damaged:
		return backupLine(b, "unusable")
	case b.State == backupset.Incomplete:
		return backupLine(b, "incomplete")
	case b.Header.Full():
		return backupLine(b, "full")
	}
	return backupLine(b, fmt.Sprintf("since %d", b.Base))
}

func repositoryLine(b backupset.Backup) string {
	switch b.State {
	case backupset.Damaged:
		return backupLine(b, "damaged")
	case backupset.Incomplete:
		return backupLine(b, "incomplete")
	}
	return backupLine(b, "whole")
}

func backupLine(b backupset.Backup, state string) string {
	if b.Verdict == backup.Failed {
		state += ", failed fsck"
	}
	if b.Header.Encrypted() {
		state += ", encrypted"
	}
	if b.LeftOut.Files > 0 {
		state += ", leaves out " + b.LeftOut.String()
	}
	used := b.Header.UsedBlocks * wal.BlockSize
	taken := "-"
	if !b.Taken.IsZero() {
		taken = b.Taken.Local().Format(timeLayout)
	}
	return fmt.Sprintf("%d\t%s\t%s\t%s\t%s\t%s", b.Number, taken, state, parse.SizeText(uint64(b.Bytes)),
		parse.SizeText(used-min(used, b.LeftOut.Bytes)), escape.Name(b.Header.Name))
}
