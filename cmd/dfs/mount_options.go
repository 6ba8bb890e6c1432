package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"
)

// kernelOptions are the mount options that stand for flags of mount(2).
var kernelOptions = map[string]uintptr{
	"ro": unix.MS_RDONLY, "nosuid": unix.MS_NOSUID, "nodev": unix.MS_NODEV, "noexec": unix.MS_NOEXEC,
	"noatime": unix.MS_NOATIME, "nodiratime": unix.MS_NODIRATIME, "sync": unix.MS_SYNCHRONOUS, "dirsync": unix.MS_DIRSYNC,
}

// privilegeOptions ask for what a mount with a client certificate lacks by default. mount(8) does not pass suid and dev
// to its helper, so fstab needs the longer names.
var privilegeOptions = map[string]uintptr{
	"suid": unix.MS_NOSUID, "allow-suid": unix.MS_NOSUID, "dev": unix.MS_NODEV, "allow-dev": unix.MS_NODEV,
}

// flagOptions are the mount options that stand for the flag of the same name, each with the form of its value.
var flagOptions = map[string]string{
	"cache": "=SIZE", "cache-blocks": "=N", "lease": "=TIME", "quorum-wait": "=TIME", "wait": "=TIME", "stuck-after": "=TIME",
	"log": "=FILE", "log-level": "=LEVEL", "log-format": "=FORMAT", "http": "=ADDR", "only-me": "", "blkdev": "", "trace": "",
	"config": "=DIR", "subdir": "=PATH", "tree-name": "=NAME", "idmap": "", "notify": "", "discard-unsent": "",
	"end-on-fence": "", "shared-mmap": "",
}

// ignoredOptions state a default, or are meant for mount(8) and systemd.
var ignoredOptions = []string{
	"rw", "exec", "atime", "relatime", "diratime", "lazytime", "nolazytime", "async", "defaults",
	"auto", "noauto", "user", "nouser", "users", "owner", "group", "nofail", "_netdev", "comment",
	"allow_other", "default_permissions",
}

// reportedOptions are those that the kernel shows in the mount table. mount(8) passes them back in a remount.
var reportedOptions = []string{"user_id", "group_id", "max_read", "blksize", "seclabel"}

// applyOptions sets the command's flags from the words of -o.
func (f *mountFlags) applyOptions(flags *pflag.FlagSet) error {
	words := strings.Split(strings.Join(f.options, ","), ",")
	f.remount = slices.Contains(words, "remount")
	for _, word := range words {
		key, value, _ := strings.Cut(word, "=")
		_, isFlag := flagOptions[key]
		switch {
		case word == "", word == "remount", strings.HasPrefix(word, "x-"), slices.Contains(ignoredOptions, key):
		case f.remount && slices.Contains(reportedOptions, key):
		case kernelOptions[key] != 0:
			f.config.Flags |= kernelOptions[key]
		case privilegeOptions[key] != 0:
			f.waived |= privilegeOptions[word]
		case word == "via":
			f.via = viaSource
		case key == "via":
			f.via = strings.TrimPrefix(f.via+","+value, ",")
		case isFlag:
			flag := flags.Lookup(key)
			if err := flag.Value.Set(cmp.Or(value, flag.NoOptDefVal)); err != nil {
				return usageError{fmt.Errorf("mount option %s: %w; write %s%s", word, err, key, flagOptions[key])}
			}
			flag.Changed = true
		case !f.sloppy:
			return usageError{fmt.Errorf("unknown mount option %q; known are %s, via, via=NODE, "+
				"and fstab's own such as _netdev, noauto, nofail", word, knownOptions())}
		}
	}
	return nil
}

func knownOptions() string {
	known := append(slices.Sorted(maps.Keys(kernelOptions)), "allow-suid", "allow-dev")
	for _, key := range slices.Sorted(maps.Keys(flagOptions)) {
		known = append(known, key+flagOptions[key])
	}
	return strings.Join(known, ", ")
}
