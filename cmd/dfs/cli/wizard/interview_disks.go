package wizard

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/cmd/dfs/cli/wizard/volume"
	"dfs/host/systemd"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/subdir"
	"dfs/internal/base/parse"
)

// showVolumes prints the numbered list that the questions refer to, once for each look at the machine.
func (w *wizard) showVolumes() {
	if w.hasShownVolumes || w.Yes {
		return
	}
	w.hasShownVolumes = true
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\tMOUNTED AT\tDRIVE\tTYPE\tSIZE\tFREE\tHAS")
	for i, v := range w.volumes {
		drive := strings.Join(v.Drives, ",") + " " + string(v.Kind)
		if v.Kind == volume.Unknown {
			drive = string(v.Kind)
		}
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\t%s\t%s\t%s\n", i+1, escape.Line(v.Point), drive, v.Type,
			parse.SizeText(v.SizeBytes), parse.SizeText(v.FreeBytes), w.contentOf(v))
		for _, point := range v.Points()[1:] {
			if !v.IsSystem && !volume.IsOfProgram(point) {
				fmt.Fprintf(table, "\t%s\tsame disk\t\t\t\t%s\n", escape.Line(point), contentAt(point))
			}
		}
	}
	_ = table.Flush() // into memory
	w.dialog.Say("These file systems are mounted. Setup formats none, and deletes nothing. If a disk is missing here, " +
		"press Ctrl-C, and mount it first (see: lsblk -f).")
	w.dialog.Line("\n" + strings.TrimSuffix(text.String(), "\n"))
}

func (w *wizard) contentOf(v *volume.Volume) string {
	switch {
	case v.IsSystem:
		return "the system"
	case onVolume(v, usedStoreDir) != "":
		return "a store"
	case onVolume(v, usedPoolDir) != "":
		return "a pool disk"
	case onVolume(v, usedBackupDir) != "":
		return "backups"
	case isTaken(v):
		return "another use"
	}
	return contentAt(v.Point)
}

func contentAt(point string) string {
	if hasFiles(point) {
		return "files"
	}
	return "nothing"
}

// numbersOf is the answer that names these file systems.
func (w *wizard) numbersOf(volumes ...*volume.Volume) string {
	var numbers []string
	for i, v := range w.volumes {
		if slices.Contains(volumes, v) {
			numbers = append(numbers, strconv.Itoa(i+1))
		}
	}
	if len(numbers) == 0 {
		return None
	}
	return strings.Join(numbers, " ")
}

// pathsIn reads numbers of the list, or absolute paths.
func (w *wizard) pathsIn(answer string) (paths []string, _ error) {
	if strings.HasPrefix(answer, "/") { // a path may have spaces, but none before a slash
		for path := range strings.SplitSeq(answer[1:], " /") {
			paths = append(paths, "/"+strings.TrimRight(path, " ,"))
		}
		return paths, nil
	}
	numbers, err := dialog.Numbers(answer, len(w.volumes))
	for _, n := range numbers {
		paths = append(paths, w.volumes[n-1].Point)
	}
	return paths, err
}

func (w *wizard) chooseStore(ctx context.Context) error {
	given := w.Node.Data
	if w.config != nil {
		dir, _ := filepath.Abs(given) // "" differs from any store
		if own := w.storeDir(); given != "" && subdir.Store.Follow(dir) != own && dir != filepath.Dir(own) {
			return refusal("this box has its store in %s, and setup does not move it: leave out --data", escape.ShellWord(own))
		}
		return nil
	}
	if given != "" {
		return w.takeStore(given)
	}
	if w.Yes {
		return w.takeStore(systemd.DataDir)
	}
	w.showVolumes()
	q := question{text: "Which one gets the store?", proposal: w.numbersOf(w.proposeStore()),
		intro: "The store holds all names and small files, about 1% of your data. It belongs on an SSD."}
	return w.settle(ctx, "", q, func(answer string) error {
		paths, err := w.pathsIn(answer)
		switch {
		case err != nil:
			return err
		case len(paths) > 1:
			return refusal("the store has one disk: type one number")
		case paths[0] == "/" || w.volumeOf(paths[0]) == w.volumeOf(systemd.DataDir) && !strings.HasPrefix(answer, "/"):
			return w.takeStore(systemd.DataDir)
		}
		return w.takeStore(paths[0])
	})
}

func (w *wizard) chooseDisks(ctx context.Context) error {
	if w.Node.Disks != nil || w.Yes {
		return w.takeDisks(slices.DeleteFunc(slices.Clone(w.Node.Disks), func(dir string) bool { return dir == None }))
	}
	proposed := w.proposeDisks()
	isSystem := func(v *volume.Volume) bool { return v.IsSystem || v == w.volumeOf(w.storeDir()) }
	hasChoice := w.config == nil && len(slices.DeleteFunc(slices.Clone(w.volumes), isSystem)) > 0
	if len(proposed) == 0 && !hasChoice {
		return w.takeDisks(nil)
	}
	w.showVolumes()
	q := question{text: "Which ones join the pool?", proposal: w.numbersOf(proposed...),
		intro: "The pool holds the large files. Its disks may differ in size, and each needs a drive of its own. " +
			"Files that are on them stay. If you want one of them for backups, leave it out."}
	return w.settle(ctx, "", q, func(answer string) error {
		if dialog.IsNone(answer) {
			return w.takeDisks(nil)
		}
		paths, err := w.pathsIn(answer)
		if err != nil {
			return err
		}
		return w.takeDisks(paths)
	})
}
