package wizard

import (
	"path"
	"slices"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/internal/client/backupjob"
	"dfs/internal/client/config"
	"dfs/recovery/diskuse"
	"dfs/tests/support/expect"
	"dfs/wal"
)

const pebibyte = 1 << 50 / wal.BlockSize // in blocks; no disk of a test has that much room

// crowdedBox has counted its folders for a new job, and an owner who types the given lines.
func crowdedBox(t *testing.T, typed string) (w *wizard, screen *strings.Builder) {
	screen = new(strings.Builder)
	w = &wizard{machine: &machine{cluster: &cluster{Status: new(admin.Status)}}, dialog: dialog.New(strings.NewReader(typed), screen)}
	w.IsTerminal = true
	w.Mount = "/mnt/dfs"
	w.Backup = t.TempDir()
	w.folders = []*diskuse.Dir{{Name: "/", Size: 5*pebibyte + 100}}
	for _, d := range []diskuse.Dir{{Name: "/films", Size: 3 * pebibyte}, {Name: "/TV, old\x1b", Size: 2 * pebibyte},
		{Name: "/films/my own", Size: 50}, {Name: "/2024", Size: 1}, {Name: "/gone", Removed: true}} {
		d.Parent = w.folderAt(path.Dir(d.Name))
		d.Name = path.Base(d.Name)
		w.folders = append(w.folders, &d)
	}
	return w, screen
}

func planOfNewJob(w *wizard) string {
	p := new(plan)
	w.planBackup(p)
	return strings.Join(strings.Fields(strings.ReplaceAll(p.script(), "# ", "")), " ")
}

func TestFoldersAsPeopleTypeThem(t *testing.T) {
	const tv = "/TV, old\x1b"
	for typed, want := range map[string][]string{
		"": nil, "no": nil, "1": {"/films"}, "1, 2": {tv, "/films"}, "1-3": {tv, "/films"}, "3 2024": {"/2024", "/films/my own"},
		"films/": {"/films"}, "/mnt/dfs/films/": {"/films"}, tv: {tv}, "/films /2024": {"/2024", "/films"},
		"/films/my own, 2": {tv, "/films/my own"}, `"/films/my own" "/2024"`: {"/2024", "/films/my own"},
	} {
		w, screen := crowdedBox(t, typed+"\n")
		if err := w.offerLeaveOut(t.Context(), 1<<30); err != nil || !slices.Equal(w.leaveOut, want) {
			t.Errorf("%q: got %q, %v; want %q\n%s", typed, w.leaveOut, err, want, screen)
		}
	}
}

func TestAWrongFolderIsAskedAgain(t *testing.T) {
	for typed, want := range map[string]string{
		"yes": `dfs has no folder "yes": type numbers from 1 to 3, paths such as /films`, "4": `no folder "4"`,
		"1 /flims": `no folder "/flims"`, "/gone": `no folder "/gone"`, "/mnt/dfsfilms": "no folder",
		"/": "would leave out everything", "/mnt/dfs/": "would leave out everything",
	} {
		w, screen := crowdedBox(t, typed+"\n\n")
		if err := w.offerLeaveOut(t.Context(), 1<<30); err != nil || w.leaveOut != nil {
			t.Errorf("%q: got %q, %v", typed, w.leaveOut, err)
		}
		expect.Contains(t, screen.String(), want)
	}
}

func TestTheAnswerBecomesTheListOfTheJob(t *testing.T) {
	w, screen := crowdedBox(t, "1 2\n")
	if err := w.offerLeaveOut(t.Context(), 1<<30); err != nil {
		t.Fatal(err)
	}
	expect.Match(t, `(?s)do NOT fit.*\n  1 +3.0 PiB  /films\n  2 +2.0 PiB  /TV, old\\x1b\n.*64 KiB.*\[none\]`, screen.String())
	plan := planOfNewJob(w)
	expect.Contains(t, plan, `Leave out /TV, old\x1b and /films (only large`, `--leave-out $'/TV, old\033' --leave-out /films --yes dfs`)
	if strings.Contains(plan, "NOT fit") {
		t.Errorf("the rest fits, but the plan is: %s", plan)
	}
	expect.Contains(t, w.siteLossText(), "takes all your files")
	w.repository.place.IsMountedShare = true
	expect.Contains(t, w.siteLossText(), "It lacks the large files")

	w.leaveOut = []string{"/films"} // the flag replaces a list, so the advice must repeat it
	expect.Contains(t, planOfNewJob(w), "Your 2.0 PiB of files do NOT fit", "--leave-out /films --leave-out FOLDER")
}

func TestWithoutQuestionsNothingIsLeftOut(t *testing.T) {
	w, screen := crowdedBox(t, "1\n")
	w.Yes = true
	if err := w.offerLeaveOut(t.Context(), 1<<30); err != nil || w.leaveOut != nil || screen.Len() > 0 {
		t.Errorf("got %q, %v: %s", w.leaveOut, err, screen)
	}
	expect.Contains(t, planOfNewJob(w), "dfs backup job add nightly "+w.Backup+" --leave-out FOLDER The largest folders: /films (3.0 PiB), ")
}

func TestFilesThatFitCauseNoQuestion(t *testing.T) {
	w, screen := crowdedBox(t, "1\n")
	if err := w.offerLeaveOut(t.Context(), 1<<60); err != nil || screen.Len() > 0 {
		t.Errorf("%v: %s", err, screen)
	}
}

// dfs backup job add keeps a list unless it gets one of the two flags.
func TestAJobThatExistsKeepsItsList(t *testing.T) {
	w, screen := crowdedBox(t, "2\n")
	w.config = new(config.Config)
	j := admin.BackupJob{Settings: nightly, Error: backupjob.LostCredentials}
	j.Target = w.Backup
	j.LeaveOut = []string{"/films"}
	w.cluster.BackupJobs = []admin.BackupJob{j}
	if err := w.chooseLeaveOut(t.Context()); err != nil || screen.Len() > 0 {
		t.Errorf("%v: %s", err, screen)
	}
	if plan := planOfNewJob(w); !strings.Contains(plan, "job add nightly") || strings.Contains(plan, "--leave") {
		t.Errorf("the plan is: %s", plan)
	}
}
