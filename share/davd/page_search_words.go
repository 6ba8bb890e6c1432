package davd

import (
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// searchWords are the parts that a name must contain, in any order. The page's filter follows the same rules, in
// page/search.js.
type searchWords []string

// wordsOf splits a text at its spaces. A text of nothing but spaces or accents is one word.
func wordsOf(text string) searchWords {
	words := strings.Fields(withoutAccents(text))
	if len(words) == 0 {
		return searchWords{text}
	}
	slices.Sort(words)
	return slices.Compact(words)
}

func (words searchWords) areIn(name string) bool {
	name = withoutAccents(name)
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(name, word) })
}

// plainLetters has the letters that Unicode does not decompose.
var plainLetters = strings.NewReplacer("æ", "ae", "œ", "oe", "ø", "o", "ł", "l", "đ", "d", "ħ", "h")

// withoutAccents is foldedName without the accents of Latin, Greek and Cyrillic letters. The marks of other scripts stay,
// because they often make another letter.
func withoutAccents(text string) string {
	if isASCII := !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII }); isASCII {
		return strings.ToLower(text)
	}
	const firstAccent, lastAccent = '\u0300', '\u036f'
	bare := strings.Map(func(r rune) rune {
		if r >= firstAccent && r <= lastAccent {
			return -1
		}
		return r
	}, norm.NFD.String(foldedName(text)))
	return plainLetters.Replace(norm.NFC.String(bare))
}
