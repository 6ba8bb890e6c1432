package wizard

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/backup/online"
	"dfs/blockstore"
	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/host/setup"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/parse"
	"dfs/internal/client/backupjob"
	"dfs/internal/client/config"
	"dfs/internal/vocab/leaveout"
	"dfs/recovery/diskuse"
	"dfs/wal"
)

// This file has what setup does if the files do not fit into the target of a new backup job.

// backupRoom returns the free space at the target. Setup cannot tell for a server, nor how much earlier backups save.
func (w *wizard) backupRoom() (freeBytes uint64, isKnown bool) {
	var free unix.Statfs_t
	if r := w.repository; r.hasBackups || r.address.Remote() || unix.Statfs(fstab.MountPointOf(w.Backup), &free) != nil {
		return 0, false
	}
	return free.Bavail * uint64(free.Frsize), true
}

// backupBytes estimates how much of the files in dfs the new job backs up.
func (w *wizard) backupBytes() uint64 {
	if w.cluster == nil {
		return 0
	}
	if len(w.folders) == 0 {
		return w.cluster.pool.UsedBytes + w.cluster.Leader.Space.UsedBlocks*wal.BlockSize
	}
	blocks := w.folders[0].Size
	for _, folder := range w.leaveOut {
		blocks -= w.folderAt(folder).Size
	}
	return uint64(blocks) * wal.BlockSize
}

// chooseLeaveOut looks only at the files in dfs. Those that have yet to move in have no path there.
func (w *wizard) chooseLeaveOut(ctx context.Context) (err error) {
	if _, isPlanned := w.newJob(); !isPlanned {
		return nil
	}
	freeBytes, isKnown := w.backupRoom()
	if !isKnown || w.backupBytes() <= freeBytes {
		return nil
	}
	if w.folders, err = countFolders(ctx, w.config); err != nil {
		w.folders = nil
		w.dialog.Say("Setup cannot find the largest folders: " + err.Error())
		return ctx.Err()
	}
	return w.offerLeaveOut(ctx, freeBytes)
}

// countFolders counts as dfs du does, but takes no snapshot, because the plan has not got its yes.
func countFolders(ctx context.Context, own *config.Config) ([]*diskuse.Dir, error) {
	target, err := own.Target(nil)
	if err != nil {
		return nil, err
	}
	client, err := setup.Dial(ctx, own)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	source, err := online.Cluster{Admin: client, Target: target}.OpenSnapshots(ctx)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	return diskuse.Directories(ctx, source.Logical(), "/", blockstore.Live)
}

func (w *wizard) offerLeaveOut(ctx context.Context, freeBytes uint64) error {
	largest := diskuse.Largest(w.folders, nil)
	if len(largest) == 0 || w.backupBytes() <= freeBytes { // the count is smaller than the estimate, which includes snapshots
		return nil
	}
	var intro strings.Builder
	intro.WriteString(w.shortageText(w.backupBytes(), freeBytes) + " The largest folders:")
	for i, d := range largest {
		fmt.Fprintf(&intro, "\n  %d  %10s  %s", i+1, folderSize(d), escape.Line(d.Path()))
	}
	intro.WriteString("\nThe backups can leave out folders that you could replace. Of those, " + leaveout.Rule + ".")
	q := question{intro: intro.String(), text: "Which folders should they leave out (numbers or paths)?", proposal: None}
	return w.settle(ctx, "", q, func(answer string) (err error) {
		w.leaveOut, err = w.foldersIn(answer, largest)
		return err
	})
}

// foldersIn reads numbers of the list and paths. Commas and spaces divide them, unless they are part of a folder's name.
func (w *wizard) foldersIn(answer string, listed []*diskuse.Dir) (paths []string, _ error) {
	if dialog.IsNone(answer) {
		return nil, nil
	}
	for _, item := range w.splitUnlessFolder(answer, func(r rune) bool { return r == ',' || r == '"' }) {
		for _, word := range w.splitUnlessFolder(item, func(r rune) bool { return r == ' ' }) {
			numbers, err := dialog.Numbers(word, len(listed))
			for _, n := range numbers {
				paths = append(paths, listed[n-1].Path())
			}
			switch d := w.folderAt(w.pathInDFS(word)); {
			case err == nil:
			case d == nil:
				return nil, refusal("dfs has no folder %q: type numbers from 1 to %d, paths such as %s, or none",
					word, len(listed), escape.Line(listed[0].Path()))
			case d.Parent == nil:
				return nil, refusal("that would leave out everything: name folders below it, or type none")
			default:
				paths = append(paths, d.Path())
			}
		}
	}
	return leaveout.Clean(paths)
}

func (w *wizard) splitUnlessFolder(text string, isSeparator func(rune) bool) []string {
	if text = strings.TrimSpace(text); text != "" && w.folderAt(w.pathInDFS(text)) != nil {
		return []string{text}
	}
	return strings.FieldsFunc(text, isSeparator)
}

// pathInDFS turns "films/" and "/mnt/dfs/films" into "/films".
func (w *wizard) pathInDFS(typed string) string {
	p := path.Clean("/" + typed)
	if mount := w.mountDir(); mount != "" && leaveout.Covers([]string{mount}, p) {
		return path.Clean("/" + strings.TrimPrefix(p, mount))
	}
	return p
}

// folderAt returns nil if dfs has no folder with this clean path.
func (w *wizard) folderAt(p string) *diskuse.Dir {
	name := path.Base(p)
	if i := slices.IndexFunc(w.folders, func(d *diskuse.Dir) bool { return d.Name == name && !d.Removed && d.Path() == p }); i >= 0 {
		return w.folders[i]
	}
	return nil
}

func folderSize(d *diskuse.Dir) string { return parse.SizeText(uint64(d.Size) * wal.BlockSize) }

func (w *wizard) shortageText(fileBytes, freeBytes uint64) string {
	return "Your " + parse.SizeText(fileBytes) + " of files do NOT fit into the backups: " + escape.ShellWord(w.Backup) + " has " +
		parse.SizeText(freeBytes) + " free."
}

// backupRoomText returns "" if the files fit, or if setup cannot tell.
func (w *wizard) backupRoomText(job backupjob.Settings) string {
	_, fileBytes := w.otherFiles()
	fileBytes += w.backupBytes()
	freeBytes, isKnown := w.backupRoom()
	if !isKnown || fileBytes <= freeBytes {
		return ""
	}
	add := dfs("backup", "job", "add", job.Name, job.Target).leavingOut(job.LeaveOut).leavingOut([]string{"FOLDER"})
	text := w.shortageText(fileBytes, freeBytes) + " Unless they compress well, each backup will fail. " +
		"Choose a larger place for backups, or leave out the large files of folders in dfs:\n  sudo " + add.String()
	var largest []string
	for _, d := range diskuse.Largest(w.folders, job.LeaveOut) {
		largest = append(largest, escape.ShellWord(d.Path())+" ("+folderSize(d)+")")
	}
	if len(largest) > 0 {
		text += "\nThe largest folders: " + listOf(largest) + "."
	}
	return text
}

// leavingOut adds flags to dfs backup job add.
func (c command) leavingOut(paths []string) command {
	for _, p := range paths {
		c.words = append(c.words, "--leave-out", p)
	}
	return c
}
