// Package destname chooses the names of copies on a file system that does not take every name, such as exFAT.
//
// Probe tries out what the destination refuses, and which names it takes for the same one. A copy's name then depends
// only on these Rules and on the names in the original directory. So every run chooses the same name, whatever the
// destination already holds, and no two files get one name.
package destname

import (
	"cmp"
	"crypto/rand"
	"os"
	"regexp"
	"slices"
	"sort"
	"strings"

	"golang.org/x/text/unicode/norm"

	"dfs/fs/layout"
)

// bytesMin is the length of a name that every destination is assumed to take.
const bytesMin = 64

// Rules are a destination's limits on names. The zero value has none.
type Rules struct {
	changes  []func(string) string // each removes one thing that is refused
	folds    []func(string) string // each removes one difference that the destination ignores
	bytesCut int                   // how much shorter than layout.NameMax a name must be
}

// refusal is a kind of name that some file systems refuse, or store as another name.
type refusal struct {
	example string
	change  func(string) string
}

func refusals() []refusal {
	replace := func(pattern, with string) func(string) string {
		expression := regexp.MustCompile(pattern)
		return func(name string) string { return expression.ReplaceAllString(name, with) }
	}
	all := []refusal{
		{"a\xffa", func(name string) string { return strings.ToValidUTF8(name, "_") }},
		{"a\x01a", replace(`[\x01-\x1f]`, "_")},
		{"a😀a", replace(`[\x{10000}-\x{10ffff}]`, "_")},
		{"a日a", replace(`[^[:ascii:]]`, "_")},
		{"a.", replace(`\.$`, "_")},
		{"a ", replace(` $`, "_")},
		{"nul.txt", replace(`(?i)^(con|prn|aux|nul|com\d|lpt\d)(\.|$)`, "${1}_$2")}, // the devices of Windows
	}
	for c := range strings.SplitSeq(`"*:<>?\|`, "") {
		all = append(all, refusal{"a" + c + "a", func(name string) string { return strings.ReplaceAll(name, c, "_") }})
	}
	return all
}

// Probe finds the Rules of a directory. It makes empty files in a directory below it, and removes that again.
func Probe(dir *os.Root) (_ Rules, err error) {
	scratch := ".dfs-names-" + rand.Text()
	if err := dir.Mkdir(scratch, 0o700); err != nil {
		return Rules{}, err
	}
	defer func() { err = cmp.Or(err, dir.RemoveAll(scratch)) }()
	var failure error
	rules := learn(func(names ...string) bool {
		if kept, err := try(dir, scratch, names); err == nil {
			return kept
		}
		// File systems refuse names with many errnos, even ENOENT. A full or broken one also refuses a plain name.
		_, err := try(dir, scratch, []string{"plain"})
		failure = cmp.Or(failure, err)
		return false
	})
	return rules, failure
}

// try makes files in the empty directory scratch, reports whether it lists just these names, and empties it.
func try(dir *os.Root, scratch string, names []string) (kept bool, err error) {
	for _, name := range names {
		err = cmp.Or(err, dir.WriteFile(scratch+"/"+name, nil, 0o600))
	}
	self, openErr := dir.Open(scratch)
	if openErr != nil {
		return false, openErr
	}
	defer self.Close()
	listed, listErr := self.Readdirnames(0)
	for _, name := range listed {
		err = cmp.Or(err, dir.Remove(scratch+"/"+name))
	}
	slices.Sort(listed)
	return slices.Equal(listed, slices.Sorted(slices.Values(names))), cmp.Or(err, listErr)
}

// learn derives the Rules from a function that reports whether one directory can have all of some names.
func learn(takes func(names ...string) bool) (r Rules) {
	for _, kind := range refusals() {
		if !takes(kind.example) {
			r.changes = append(r.changes, kind.change)
		}
	}
	if !takes("\u00e9", "e\u0301") {
		r.folds = append(r.folds, norm.NFC.String)
	}
	if !takes("b", "B") {
		r.folds = append(r.folds, strings.ToLower, strings.ToUpper) // some letters have two forms in one case
	}
	r.bytesCut = sort.Search(layout.NameMax-bytesMin, func(cut int) bool {
		return takes(strings.Repeat("n", layout.NameMax-cut))
	})
	return r
}

// BytesMax returns the length of the longest name.
func (r Rules) BytesMax() int { return layout.NameMax - r.bytesCut }

// Nearest returns the name itself if the destination takes it, and otherwise a similar one.
func (r Rules) Nearest(name string) string { return r.marked(name, "") }

var extension = regexp.MustCompile(`\.[[:alnum:]]{1,10}$`)

// marked is Nearest with a mark before the extension.
func (r Rules) marked(name, mark string) string {
	name = apply(r.changes, name)
	if mark == "" && len(name) <= r.BytesMax() {
		return name
	}
	end := extension.FindString(name[1:]) // ".profile" has none
	stem := strings.TrimSuffix(name, end)
	if room := r.BytesMax() - len(mark+end); len(stem) > room {
		stem = strings.ToValidUTF8(stem[:room-1], "") + "~"
	}
	return stem + mark + end
}

func apply(steps []func(string) string, name string) string {
	for _, step := range steps {
		name = step(name)
	}
	return name
}
