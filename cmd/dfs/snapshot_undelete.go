package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/recovery/snaprestore"
)

func newSnapshotUndeleteCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{
		Use: "undelete [CLUSTER] PATH", Short: "bring back removed files from the right snapshot",
		Long: `Bring back the removed files at or below PATH. No file that exists is changed, and files that were
renamed or moved stay where they are. A file returns into its folder, also if that has moved, and
also from a trash that was emptied.

One run brings back one removal: the files whose last version is in the same snapshot. If there are
several, it asks which. Without a terminal, or with --json, it takes the latest one. A file never
returns in an older version than its last one.
The report lists the other removals, each with the command that brings it back.`,
		Example: "  dfs snapshot undelete /photos\n  dfs snapshot undelete --dry-run /",
	}
	r := snapshotRestore{onlyMissing: true, undeletes: true}
	c.Flags().StringVar(&r.name, "from", "", "bring back the removal that has followed the snapshot `NAME`")
	c.Flags().BoolVar(&r.withCopied, "with-copied", false, "also bring back files that were copied just before their removal, as mv may do")
	c.Flags().BoolVar(&r.dryRun, "dry-run", false, "list the changes, and make none")
	c.Flags().BoolVar(&r.asJSON, "json", false, "print the result as JSON")
	return operate(c, 1, wait, func(ctx context.Context, o *operator) (err error) {
		r.operator = o
		if _, isTerminal := terminalOf(c); isTerminal && !r.asJSON {
			r.dialog = dialog.New(c.InOrStdin(), c.ErrOrStderr())
		}
		if r.path, err = rootedPath(c, o.operands[0]); err != nil {
			return err
		}
		return r.run(ctx)
	})
}

// findRemoval chooses the snapshot and the paths of an undelete.
func (r *snapshotRestore) findRemoval(ctx context.Context, opt *snaprestore.Options) error {
	list, err := r.client.Snapshots(ctx)
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(s admin.Snapshot) bool { return blockstore.View(s.Index) >= opt.Now })
	if len(list) == 0 {
		return errors.New(errors.KindNotExist, "there is no snapshot, so only a backup can have the files: see "+
			"dfs backup extract --help; for the future, run: dfs snapshot schedule --hourly 24 --daily 7 --weekly 4")
	}
	snapshots := make([]blockstore.Snapshot, len(list))
	for i, s := range list {
		snapshots[i] = blockstore.Snapshot{Name: s.Name, View: blockstore.View(s.Index), Time: s.Time}
	}
	search := *opt
	search.WithCopied = r.withCopied
	search.Progress = func(done, total int) { r.progress.show("looking for removed files: %d of %d snapshots", done, total) }
	found, err := snaprestore.FindRemovals(ctx, search, snapshots)
	if err != nil {
		r.noteTaken(found.Taken)
		if !r.asJSON {
			r.printTaken()
		}
		return err
	}
	removal, err := r.chooseRemoval(ctx, found)
	if err != nil {
		return err
	}
	opt.Old = removal.Before.View
	opt.Only = removal.Paths
	if !r.asJSON {
		r.printf("from the snapshot %s, taken %s\n", escape.Name(r.name), removal.Before.Time.Local().Format(timeLayout))
	}
	return nil
}

// otherRemoval is a removal that an undelete leaves out.
type otherRemoval struct {
	Snapshot string `json:"snapshot"`
	Paths    int    `json:"paths"`
	example  string
}

// chooseRemoval also notes in the result what the choice leaves out.
func (r *snapshotRestore) chooseRemoval(ctx context.Context, found snaprestore.Removals) (_ snaprestore.Removal, err error) {
	chosen := 0
	if r.name != "" {
		chosen = slices.IndexFunc(found.List, func(o snaprestore.Removal) bool { return o.Before.Name == r.name })
	} else if r.dialog != nil && len(found.List) > 1 {
		if chosen, err = r.askRemoval(ctx, found.List); err != nil {
			return snaprestore.Removal{}, err
		}
	}
	if chosen < 0 {
		return snaprestore.Removal{}, errors.New(errors.KindNotExist, "no snapshot named %q has the last version of a removed "+
			"file; to list those that do, run: dfs snapshot undelete --dry-run %s", r.name, escape.ShellWord(r.path))
	}
	r.name = found.List[chosen].Before.Name
	r.result.Snapshot = r.name
	r.result.MovedOut = found.MovedOut
	r.copied = found.Copied
	r.result.MovedByCopy = len(found.Copied)
	r.noteTaken(found.Taken)
	for i, o := range found.List {
		if i != chosen {
			other := otherRemoval{Snapshot: o.Before.Name, Paths: len(o.Paths), example: firstPath(o)}
			r.result.OtherRemovals = append(r.result.OtherRemovals, other)
			r.result.OtherRemoved += other.Paths
		}
	}
	return found.List[chosen], nil
}

func firstPath(o snaprestore.Removal) string { return slices.Min(slices.Collect(maps.Keys(o.Paths))) }

// askRemoval returns an index of the list.
func (r *snapshotRestore) askRemoval(ctx context.Context, list []snaprestore.Removal) (chosen int, err error) {
	r.notice("files were removed at several times:")
	for i, o := range list {
		r.dialog.Line(fmt.Sprintf("%3d  after %s: %s; paths: %d, such as %q",
			i+1, o.Before.Time.Local().Format(timeLayout), parse.SizeText(o.Bytes), len(o.Paths), firstPath(o)))
	}
	err = r.dialog.Ask(ctx, "Which removal do you want back?", "1", func(answer string) error {
		number, err := strconv.Atoi(answer)
		if err != nil || number < 1 || number > len(list) {
			return errors.New(errors.KindInvalid, "type one number, from 1 to %d", len(list))
		}
		chosen = number - 1
		return nil
	})
	return chosen, err
}

// takenPath is a removed file whose name another file has.
type takenPath struct {
	restoredPath
	Snapshot string `json:"snapshot"`
	operands string // of the dfs snapshot restore that brings it back
}

// noteTaken lists each path once: from the chosen snapshot, or else from the newest.
func (r *snapshotRestore) noteTaken(newestFirst []snaprestore.Taken) {
	chosen := slices.DeleteFunc(slices.Clone(newestFirst), func(t snaprestore.Taken) bool { return t.Snapshot != r.name })
	isListed := map[string]bool{}
	for _, t := range append(chosen, newestFirst...) {
		if isListed[t.Path] {
			continue
		}
		isListed[t.Path] = true
		operands := escape.ShellWord(t.Snapshot) + " " + escape.ShellWord(t.OldPath)
		if t.ByDir {
			operands = "--delete " + operands
		}
		r.result.TakenPaths = append(r.result.TakenPaths, takenPath{restoredPath{}.at(t.Path), t.Snapshot, operands})
	}
}

// printTaken cuts short those of other removals, because each file that an editor has saved may be among them.
func (r *snapshotRestore) printTaken() {
	for i, t := range r.result.TakenPaths {
		if i >= keptShownMax && t.Snapshot != r.name && !r.dryRun {
			r.printf("names taken by newer files: %d more, which --dry-run lists\n", len(r.result.TakenPaths)-i)
			return
		}
		r.printf("a newer file has the name %q; for the removed one, run: dfs snapshot restore %s\n", t.Path, t.operands)
	}
}

func (r *snapshotRestore) printLeftOut() {
	r.printTaken()
	command := "dfs snapshot undelete"
	if r.withCopied {
		command += " --with-copied"
	}
	for _, o := range r.result.OtherRemovals {
		r.printf("removed paths left out: %d, such as %q; for them, run: %s --from %s %s\n",
			o.Paths, o.example, command, escape.ShellWord(o.Snapshot), escape.ShellWord(r.path))
	}
	if len(r.copied) > 0 {
		r.printf("paths that were copied just before their removal, and count as moved: %d, such as %q; for them, add --with-copied\n",
			len(r.copied), r.copied[0])
	}
	if moved := r.result.MovedOut; moved > 0 {
		r.printf("paths that were moved elsewhere and then removed: %d; to find them, run: dfs snapshot undelete --dry-run /\n", moved)
	}
}
