package main

import (
	"context"
	stderrors "errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/cli/doctor"
	"dfs/internal/cli/gcpace"
	"dfs/internal/client/quotarpc"
	"dfs/internal/node/maintenance"
	"dfs/internal/ops/backup"
	"dfs/internal/ops/backup/repo"
	"dfs/internal/ops/backup/repo/format"
	"dfs/internal/ops/backup/restore"
	"dfs/internal/pool/poolrpc"
)

// restoreReport is the output of dfs restore --json.
type restoreReport struct {
	Snapshot     string    `json:"snapshot"`
	Time         time.Time `json:"time"`
	Backups      int       `json:"backups"`
	BytesWritten uint64    `json:"bytes_written"`
	Seconds      float64   `json:"seconds"`
}

func newRestoreCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "restore [CLUSTER] TARGET", Short: "restore a backup into an empty cluster",
		Long: `Restore the whole file system from the backups in TARGET into a cluster that has no files and no
snapshots. TARGET may also be a file, or - for standard input, that holds a full backup followed by
any incremental ones.

The cluster cannot be mounted until the restore is complete. After an interruption, run the command
again. To get single files back, use dfs backup extract.`,
		Example: "  dfs restore /backup/dfs\n  dfs restore --at 3 /backup/dfs\n  ssh vault cat dfs.dfsb | dfs restore -",
	}
	newDecoder, at := addIdentityFlag(c), addAtFlag(c)
	asJSON := c.Flags().Bool("json", false, "print the result as JSON")
	onRepository := func(ctx context.Context, o *operator, r *repo.Repository) error {
		reader, root, err := openBackup(ctx, r, *at, newDecoder)
		if err != nil {
			return err
		}
		roots, err := r.List(ctx, format.KindRoot)
		if err == nil {
			err = o.noteSeries(ctx, roots)
		}
		if err != nil {
			o.notice("warning: cannot read the other backups: " + err.Error())
		}
		restoration, err := reader.Restoration(ctx, root)
		if err != nil {
			return err
		}
		if err := o.restoreAndPrint(ctx, c, restoration.Source, *asJSON); err != nil {
			return err
		}
		return restoration.ReportLosses(ctx, o.reporter("searching"))
	}
	flags := addTargetFlags(c)
	return refuseNonPaths(operate(c, 1, nil, flags.either(onRepository, func(ctx context.Context, o *operator) error {
		decoder, err := newDecoder()
		if err != nil {
			return err
		}
		source, done, err := o.openRestoreSource(ctx, c, o.operands[0], *at)
		if err != nil {
			return err
		}
		defer done()
		return o.restoreAndPrint(ctx, c, backup.Decoded(source, decoder), *asJSON)
	})))
}

func (o *operator) restoreAndPrint(ctx context.Context, c *cobra.Command, source restore.Source, asJSON bool) error {
	start := time.Now()
	result, err := o.restore(ctx, source)
	if err != nil {
		return err
	}
	defer o.listRoutines(ctx, c)
	h, took := result.Header, time.Since(start)
	if asJSON {
		return o.printJSON(restoreReport{h.Name, h.Snapshot.Time(), result.Backups, result.Written, took.Seconds()})
	}
	o.printf("restored snapshot %s of %s; %s written in %v\n", escape.Name(h.Name),
		h.Snapshot.Time().Local().Format(timeLayout), parse.SizeText(result.Written),
		took.Round(100*time.Millisecond))
	return nil
}

// listRoutines says what a restore does not bring back.
func (o *operator) listRoutines(ctx context.Context, c *cobra.Command) {
	o.notice("a backup holds only the file system. Check it with dfs fsck" + o.clusterArguments(c) +
		", and set up again:")
	status, err := o.client.Status(ctx)
	if err != nil {
		status = &admin.Status{}
	}
	targets, _ := o.client.NotifyTargets(ctx) // in doubt, the list is longer
	for _, r := range doctor.MissingRoutines(status, targets) {
		o.notice("  " + r.Name + ": " + r.Command + o.clusterArguments(c))
	}
	o.notice("  the logins of other machines, and shares: dfs token create --help; dfs serve --help")
}

func (o *operator) openRestoreSource(ctx context.Context, c *cobra.Command, path, at string,
) (_ backup.Source, done func(), _ error) {
	if isDirectory(path) {
		chain, err := o.findChain(path, at)
		return backup.FromChain(chain), func() {}, err
	}
	if at != "" {
		return nil, nil, usage(c, stderrors.New("--at needs a directory; a file or pipe is restored to its end"))
	}
	return openStream(ctx, c, path)
}

func (o *operator) restore(ctx context.Context, source restore.Source) (restore.Result, error) {
	upgrade, err := o.client.UpgradeStatus(ctx)
	if err != nil {
		return restore.Result{}, err
	}
	if !slices.Contains(upgrade.Active, blockstore.FeatureSnapshots.String()) {
		return restore.Result{}, errors.New(errors.KindNotSupported,
			"this cluster has not activated snapshots, which a restore needs: upgrade every node, then run dfs upgrade finish")
	}
	cl, err := o.dialCluster(ctx)
	if err != nil {
		return restore.Result{}, err
	}
	defer cl.Close()
	s, err := maintenance.Open(ctx, cl, "dfs restore", nil)
	if err != nil {
		return restore.Result{}, err
	}
	defer s.Close()
	gcpace.ForBuffers()
	slots, session := poolrpc.Dial(cl, poolrpc.Options{}), s.Clerk.Session()
	defer slots.Close()
	target := restore.Target{Store: s.Store, Clerk: s.Clerk, Log: s.Log, Reader: s.Store, FenceOthers: s.FenceOthers,
		Pool: slots.Writer(uint64(session.Writer), session.Token), OnRecall: s.OnRecall,
		Quotas: quotarpc.Client{Cluster: cl}}
	report := o.reporter("restoring")
	result, err := restore.Run(ctx, target, source, report)
	if err == nil {
		backup.RecordOrigin(ctx, maintenance.BackupRuns{Cluster: cl}, result.Header, report)
	}
	return result, err
}
