package main

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"dfs/internal/client/config"
	"dfs/tests/support/expect"
)

// refusalOf runs a command line that must fail with that exit code, and returns its one line of error.
func refusalOf(t *testing.T, line string, code int) string {
	t.Helper()
	root := newRoot()
	root.SetOut(io.Discard)
	root.SetArgs(strings.Fields(line))
	c, err := root.ExecuteContextC(t.Context())
	if err == nil {
		t.Fatalf("dfs %s succeeds", line)
	}
	text := errorText(c, err)
	if exitCode(err) != code || strings.Contains(text, "\n") {
		t.Errorf("dfs %s: exit code %d, want %d and one line: %s", line, exitCode(err), code, text)
	}
	return text
}

func TestAnUnknownCommandGetsASuggestion(t *testing.T) {
	withoutCluster(t)
	for line, want := range map[string]string{
		"stauts":                 `did you mean .*dfs status`,
		"stauts --json":          `did you mean .*dfs status`,
		"pool staus":             `did you mean dfs pool status\?`,
		"pool -c boxa staus":     `did you mean dfs pool status\?`,
		"pool list":              `dfs pool status or dfs disk ls`,
		"snapshots":              `did you mean dfs snapshot\?`,
		"unmount /mnt/dfs":       `did you mean dfs umount\?`,
		"backup job rnu":         `did you mean .*dfs backup job run`,
		"disk rm 3f9a":           `dfs disk forget DISK`,
		"disk remove 3f9a":       `dfs disk forget DISK`,
		"disk replace a b":       `dfs disk add DIR.*dfs disk drain DISK.*dfs disk forget DISK`,
		"repair":                 `dfs help recover`,
		"recover":                `dfs help recover`,
		"Rescue":                 `dfs help recover`,
		"undelete /photos":       `dfs snapshot undelete PATH`,
		"rollback":               `dfs snapshot restore NAME PATH.*dfs backup extract`,
		"check":                  `dfs fsck.*dfs scrub.*dfs backup verify`,
		"verify":                 `dfs fsck.*dfs scrub.*dfs backup verify`,
		"backup restore /a /b .": `dfs restore TARGET.*dfs backup extract`,
		"xy":                     `^dfs help all lists`,
		"adopt-dis":              `^dfs help all lists`, // a hidden command is not suggested
		"node xylophone":         `^dfs node --help lists`,
	} {
		t.Run(line, func(t *testing.T) {
			cause, advice, _ := strings.Cut(refusalOf(t, line, exitUsage), "; ")
			expect.Contains(t, cause, "unknown command")
			expect.Match(t, want, advice)
			checkNamedCommands(t, strings.ReplaceAll(advice, "dfs snapshot?", "dfs snapshot --help"))
		})
	}
}

func TestAMisplacedURLIsNotRepeatedForAnUnknownFlag(t *testing.T) {
	withoutCluster(t)
	if text := refusalOf(t, "notify ntfy://example.org/secret --bogus", exitUsage); strings.Contains(text, "secret") {
		t.Errorf("the error has the URL: %s", text)
	}
}

func TestListAndRemoveHaveBothNames(t *testing.T) {
	root := newRoot()
	other := map[string]string{"ls": "list", "list": "ls", "rm": "remove", "remove": "rm"}
	var visit func(*cobra.Command)
	visit = func(parent *cobra.Command) {
		for _, c := range parent.Commands() {
			if alias := other[c.Name()]; alias != "" {
				if found, _, _ := parent.Find([]string{alias}); found != c {
					t.Errorf("%s %s is not %s", parent.CommandPath(), alias, c.CommandPath())
				}
				// The word must not have been an operand. dfs backup list is released.
				if !isGroup(parent) && c.CommandPath() != "dfs backup ls" {
					t.Errorf("the alias %s hides an operand of %s", alias, parent.CommandPath())
				}
			}
			visit(c)
		}
	}
	visit(root)

	withoutCluster(t)
	_, address := startLeader(t)
	expect.Contains(t, printedBy(t, "snapshot", "list", address), "NAME")
	expect.Contains(t, printedBy(t, "node", "rm", "--help"), "Remove a member")
	expect.Contains(t, printedBy(t, "user", "remove", "--help"), "remove an account")
}

func TestAWrongNumberOfArgumentsGetsAnExample(t *testing.T) {
	for _, prepare := range []func(){func() { withoutCluster(t) }, func() { withConfiguration(t) }} {
		prepare()
		for line, want := range map[string]string{
			"quota set /photos 1G":    `^too many arguments; example: dfs quota set /photos --size 500G;`,
			"write /notes/a hello":    `^too many arguments; example: echo hello \| dfs write `,
			"write dfs:/a:b hello":    `^too many arguments; example: `,
			"write notes/a hello":     `^too many arguments; example: `,
			"write /a hello world":    `^too many arguments; example: `,
			"init /srv/dfs":           `^too many arguments; example: dfs init;`,
			"quota set":               `^an argument is missing; example: dfs quota set /photos`,
			"write boxa:99999 /notes": `^the first of 2 arguments must be the cluster, but .*65535`,
		} {
			expect.Match(t, want, refusalOf(t, line, exitUsage))
		}
	}
	expect.Match(t, `one argument too many.*example: echo hello`, refusalOf(t, "write notes hello", exitUsage))
}

func TestASurplusWordIsNoCluster(t *testing.T) {
	withConfiguration(t)
	word := strings.Repeat("n", 64) // too long for a host name, so no name server is asked
	for _, line := range []string{
		"backup job add " + word + " /backup --leave-out /films /films2",
		"backup " + word + " /backup", "status " + word, "doctor " + word, "fsck " + word, "node ls " + word,
		"quota rm " + word + " /photos", "read " + word + " /notes", "ls " + word + " /", "du " + word + " /",
		"snapshot restore " + word + " daily /photos", "user key add " + word + " anna /key.pub",
	} {
		expect.Contains(t, refusalOf(t, line, exitUsage), word+`" is one argument too many`)
	}
	for _, line := range []string{"backup job add " + word + " /b --leave-out /f /f2", "backup --leave-out /f /f2 /b"} {
		expect.Contains(t, refusalOf(t, line, exitUsage), "repeat --leave-out for each value")
	}
}

func TestBackupNamesTheCommandForAWord(t *testing.T) {
	withoutCluster(t)
	t.Chdir(t.TempDir())
	expect.Contains(t, refusalOf(t, "backup restore", exitUsage), "dfs restore TARGET", "write ./restore")
	expect.Contains(t, refusalOf(t, "backup check", exitUsage), "dfs backup verify TARGET", "write ./check")
	expect.Contains(t, refusalOf(t, "backup restore --at 3 /dir", exitUsage), "unknown flag", "dfs restore TARGET")

	// A directory of that name stays a target.
	_, address := startLeader(t)
	printedBy(t, "ls", address) // creates the file system
	expect.NoError(t, os.Mkdir("restore", 0o700))
	expect.Contains(t, printedBy(t, "backup", "-c", address, "restore"), "full backup")
	expect.Contains(t, printedBy(t, "backup", address, "restore"), "incremental backup")
}

func TestRestoreOfASnapshotNamesTheCommandsForFiles(t *testing.T) {
	withConfiguration(t)
	dir := t.TempDir()
	const advice = "run dfs snapshot restore NAME PATH, or dfs backup extract TARGET PATH DEST"
	expect.Contains(t, refusalOf(t, "restore "+dir+"/photos", exitFailed), dir, advice)
	for _, line := range []string{"restore monday " + dir + "/photos", "restore monday " + dir} {
		expect.Contains(t, refusalOf(t, line, exitUsage), `"monday" is one argument too many`, advice)
	}
	withoutCluster(t)
	if text := refusalOf(t, "restore monday "+dir, exitFailed); strings.Contains(text, "-c ") {
		t.Errorf("the advice takes the snapshot for a cluster: %s", text)
	}
}

func TestALoneBoxGetsANextStepThatWorks(t *testing.T) {
	expect.Match(t, `(?s)One box is enough.*\n  dfs status\n.*\n  dfs join\n`, withConfiguration(t))
	expect.Contains(t, loneBoxText(newRoot(), config.SystemDir), "\n  dfs setup\n")

	withoutCluster(t)
	_, address := startLeader(t)
	check := func(out, cause string) {
		t.Helper()
		expect.Contains(t, out, cause, "run dfs disk add", "works without a pool")
		if strings.Contains(out, "dfs pool enable") {
			t.Errorf("the advice would be refused: %s", out)
		}
	}
	check(printedBy(t, "pool", "enable", address), "needs 2 working disks for a pool, and has 0")
	check(printedBy(t, "disk", "add", address, t.TempDir()), "needs a second disk")
	check(printedBy(t, "pool", "enable", "--parity", "1", address), "and has 1")
	check(printedBy(t, "pool", "enable", "--parity", "1", "--across", "disks", address), "and has 1")
}
