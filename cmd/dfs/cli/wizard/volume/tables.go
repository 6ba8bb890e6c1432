package volume

import (
	"context"
	"encoding/json"
	stderrors "errors"
	"os/exec"
	"slices"
	"strings"

	"dfs/internal/base/errors"
)

// This file asks util-linux. It uses only the flags and the columns of version 2.37, and no column with a number or a
// boolean, because their types in JSON differ between versions.

// entry is a mount, or a line of fstab.
type entry struct {
	Target, Source, FSType, FSRoot string
	Options                        string // of a mount: its own, merged with those of its superblock
	UUID, Label                    string // of the file system on the source
}

func (e entry) options() []string { return strings.Split(e.Options, ",") }

func (e entry) hasAny(options ...string) bool {
	return slices.ContainsFunc(e.options(), func(option string) bool { return slices.Contains(options, option) })
}

// device is a block device. Its children lie on it, like partitions on a drive.
type device struct {
	Name, Type, UUID string
	Children         []device
}

// table is a reply of findmnt or of lsblk.
type table struct {
	Filesystems  []entry
	Blockdevices []device
}

func readMounts(ctx context.Context) ([]entry, error) {
	t, err := ask(ctx, "findmnt", "--list", "--nofsroot", "--output", "TARGET,SOURCE,FSTYPE,FSROOT,OPTIONS,UUID,LABEL")
	if err == nil && len(t.Filesystems) == 0 {
		err = errors.New(errors.KindIO, "findmnt lists no file system: run it to see why")
	}
	return t.Filesystems, err
}

// readFstab leaves out the lines that do not parse. A source such as LABEL=disk1 becomes its device, if that is present.
func readFstab(ctx context.Context, file string) ([]entry, error) {
	t, err := ask(ctx, "findmnt", "--fstab", "--tab-file", file, "--evaluate", "--output", "TARGET,SOURCE,FSTYPE,OPTIONS,UUID")
	return t.Filesystems, err
}

func readDevices(ctx context.Context) ([]device, error) {
	t, err := ask(ctx, "lsblk", "--paths", "--output", "NAME,TYPE,UUID")
	return t.Blockdevices, err
}

// ask ignores the exit code, because both programs exit with 1 if they have nothing to list.
func ask(ctx context.Context, program string, args ...string) (t table, _ error) {
	out, err := exec.CommandContext(ctx, program, append(args, "--json")...).Output()
	if _, hasRun := stderrors.AsType[*exec.ExitError](err); hasRun {
		err = ctx.Err()
	}
	if err == nil && len(out) > 0 {
		err = json.Unmarshal(out, &t)
	}
	if err != nil {
		return t, errors.New(errors.KindNotSupported, "setup needs %s, of the package util-linux: %w", program, err)
	}
	return t, nil
}
