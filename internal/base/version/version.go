// Package version names this build, and decides which other builds it runs beside.
//
// A release runs beside the one before it and the one after it, so a fallback for release N may go in release N+2.
// Stored data is another matter: that of every release opens.
package version

import (
	"cmp"
	"fmt"
	"strings"
	"sync"

	"dfs/internal/base/errors"
	"dfs/internal/base/version/buildinfo"
)

// firstRelease is the only release that does not announce its version.
const firstRelease = "0978fdd"

// linked is set by the linker in a build by make.
var linked string

var source = sync.OnceValue(func() buildinfo.Source { return buildinfo.Read(linked) })

// Source identifies the source of this build.
func Source() buildinfo.Source { return source() }

// Current returns the version of this build.
func Current() string { return Source().Version }

// OfPeer returns the version of a node or session that has announced the given one, or none.
func OfPeer(announced string) string { return cmp.Or(announced, firstRelease) }

// Program is a running dfs.
type Program struct {
	Name    string // for messages, such as "node box2"
	Version string // as it was announced
}

// This returns the calling program.
func This(name string) Program { return Program{Name: name, Version: Current()} }

// Conflict says why two programs cannot work together, and what to do about it.
type Conflict struct {
	Cause, Next string
	Older       Program
}

// Compare returns nil if the programs have the same release, or neighbouring ones.
func Compare(a, b Program) *Conflict {
	older, newer := a, b
	if releaseOf(a.Version).compare(releaseOf(b.Version)) > 0 {
		older, newer = b, a
	}
	oldest := releaseOf(newer.Version).previous()
	if releaseOf(older.Version).compare(oldest) >= 0 {
		return nil
	}
	return &Conflict{Older: older,
		Cause: fmt.Sprintf("%s runs dfs %s, which is too old for dfs %s on %s", older.Name, OfPeer(older.Version), newer.Version, newer.Name),
		Next:  fmt.Sprintf("upgrade %s to %v or newer", older.Name, oldest)}
}

// Check is Compare as an error of KindTooNew.
func Check(a, b Program) error {
	if c := Compare(a, b); c != nil {
		return errors.New(errors.KindTooNew, "%s: %s", c.Cause, c.Next)
	}
	return nil
}

// CheckThin is Check for a thin client. That knows no stored format, so every release from 0.8 on is served.
func CheckThin(client, node Program) error {
	if releaseOf(client.Version).compare(unnumbered) > 0 {
		return nil
	}
	return Check(client, node)
}

// release is the start of a version: 0.8 in 0.8.1+abc1234.
type release struct{ major, minor int }

// unnumbered stands for all releases up to 0.7, which announce only a commit.
var unnumbered = release{0, 7}

func releaseOf(version string) (r release) {
	version = strings.TrimPrefix(version, "v") // a thin client of 0.8 announces the VERSION that make was given
	if _, err := fmt.Sscanf(version, "%d.%d", &r.major, &r.minor); err != nil {
		return unnumbered
	}
	return r
}

func (r release) previous() release { return release{r.major, max(r.minor-1, 0)} }

func (r release) compare(other release) int {
	return cmp.Or(cmp.Compare(r.major, other.major), cmp.Compare(r.minor, other.minor))
}

func (r release) String() string { return fmt.Sprintf("%d.%d", r.major, r.minor) }
