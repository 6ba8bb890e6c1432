package davd

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// extensionBytesMax is the longest ending of a name that a number or a cut leaves in place.
const extensionBytesMax = 16

var (
	// deviceName matches the names that Windows reserves, whatever their extension.
	deviceName = regexp.MustCompile(`(?i)^(CON|PRN|AUX|NUL|CONIN\$|CONOUT\$|(COM|LPT)[0-9¹²³]) *(\.|$)`)
	// shortName matches the second names that Windows gives to long ones, such as HOLIDA~1.JPG.
	shortName = regexp.MustCompile(`^[^.]{1,6}~[0-9]+(\.[^.]{1,3})?$`)
)

// zipFolder gives out the names of one folder in a zip. No two of them are equal on Windows, macOS or Linux.
type zipFolder struct {
	has     func(name string) (bool, error) // looks a name up in the source directory
	used    map[string]bool                 // by foldedName
	numbers map[string]int                  // how many were tried for names that differ only in what is folded or cut
}

func newZipFolder(has func(name string) (bool, error)) zipFolder {
	return zipFolder{has: has, used: map[string]bool{}, numbers: map[string]int{}}
}

// add returns the name for an entry.
func (f zipFolder) add(entry string) (string, error) {
	portable := portableName(entry)
	for name := portable; ; name = f.nextNumbered(portable) {
		folded := foldedName(name)
		if len(name) > nameBytesMax || f.used[folded] {
			continue
		}
		if name != entry { // a changed name must not take that of a later entry
			isTaken, err := f.has(name)
			if err != nil {
				return "", err
			}
			if isTaken {
				continue
			}
		}
		f.used[folded] = true
		return name, nil
	}
}

func (f zipFolder) nextNumbered(name string) string {
	series := foldedName(numberedName(name, zipNamesMax))
	f.numbers[series]++
	return numberedName(name, f.numbers[series]+1)
}

// foldedName removes what some file system ignores: case, the Unicode form, and invisible characters.
func foldedName(name string) string {
	visible := strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Cf, r) {
			return -1
		}
		return unicode.ToUpper(r)
	}, norm.NFD.String(name))
	return norm.NFC.String(cases.Fold().String(visible))
}

// numberedName turns "a.jpg" into "a (2).jpg", and cuts what exceeds the length of a name.
func numberedName(name string, number int) string {
	extension := path.Ext(name)
	if extension == name || len(extension) > extensionBytesMax {
		extension = ""
	}
	stem := strings.TrimSuffix(name, extension)
	ending := fmt.Sprintf(" (%d)%s", number, extension)
	return strings.ToValidUTF8(stem[:min(len(stem), nameBytesMax-len(ending))], "") + ending
}

// portableName returns a name that every system stores as it is, unless it is too long.
func portableName(name string) string {
	if deviceName.MatchString(name) {
		name = "_" + name
	}
	if encodeName(name, "") == name {
		return name
	}
	return encodeName(name, "%") // or the encoding could not be undone
}

// encodeName percent-encodes the characters that are not portable, and those in also.
func encodeName(name, also string) string {
	var out strings.Builder
	for at := 0; at < len(name); {
		r, size := utf8.DecodeRuneInString(name[at:])
		character := name[at : at+size]
		if isPortable(r, name[:at], name[at+size:]) && utf8.ValidString(character) && !strings.ContainsRune(also, r) {
			out.WriteString(character)
		} else {
			for _, b := range []byte(character) {
				fmt.Fprintf(&out, "%%%02X", b)
			}
		}
		at += size
	}
	return out.String()
}

// isPortable judges a character of a name, with the text before and after it.
func isPortable(r rune, before, after string) bool {
	switch r {
	case '<', '>', ':', '"', '\\', '|', '?', '*': // Windows reserves them
		return false
	case ' ': // Windows trims it
		return before != "" && after != ""
	case '.': // likewise
		return after != ""
	case '~':
		return !shortName.MatchString(before + "~" + after)
	case ';': // unzip drops ";1" as a version number
		return strings.Trim(after, "0123456789") != ""
	}
	// The first two could mislead a terminal or its reader. macOS refuses unassigned characters.
	return !unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Cn)
}
