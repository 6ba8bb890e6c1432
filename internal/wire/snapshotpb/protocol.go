package snapshotpb

import (
	"fmt"
	"regexp"
	"strconv"
	"time"
)

// BarrierWait bounds the wait for the sessions' flushes. It exceeds the longest lease, after which a dead mount is
// fenced.
const BarrierWait = 150 * time.Second

// A temporary snapshot's name ends with the session that owns it. The leader removes the snapshot once that session has
// ended, so a command that is killed leaves nothing behind.
var temporaryName = regexp.MustCompile(`^temporary-[a-z]+-w([1-9][0-9]{0,17})$`)

// TemporaryName names a snapshot that ends with the session owner. purpose is a lower-case word.
func TemporaryName(purpose string, owner uint64) string {
	return fmt.Sprintf("temporary-%s-w%d", purpose, owner)
}

// OwnerOf returns the session with which the named snapshot ends, or 0 if the snapshot is not temporary.
func OwnerOf(name string) (owner uint64) {
	if match := temporaryName.FindStringSubmatch(name); match != nil {
		owner, _ = strconv.ParseUint(match[1], 10, 64) // the pattern admits only numbers that fit
	}
	return owner
}
