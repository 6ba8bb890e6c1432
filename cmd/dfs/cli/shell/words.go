package shell

import (
	"strconv"
	"strings"
	"unicode"
)

// cutWord returns the first word of line without regard to quotes, and what follows the word.
func cutWord(line string) (word, rest string) {
	line = strings.TrimLeftFunc(line, unicode.IsSpace)
	if end := strings.IndexFunc(line, unicode.IsSpace); end >= 0 {
		return line[:end], line[end:]
	}
	return line, ""
}

// splitWords splits line at white space. Quotes count only in a word that begins with one, so that names such as it's
// need no quoting. Single quotes keep every byte. Double quotes take the escapes that ls prints, such as \" and \x1b.
func splitWords(line string) (words []string, err error) {
	for {
		line = strings.TrimLeftFunc(line, unicode.IsSpace)
		if line == "" {
			return words, nil
		}
		var word string
		if !isQuote(rune(line[0])) {
			word, line = cutWord(line)
		} else if word, line, err = cutQuotedWord(line); err != nil {
			return nil, err
		}
		words = append(words, word)
	}
}

func isQuote(r rune) bool { return r == '"' || r == '\'' }

// cutQuotedWord joins quoted and bare parts up to the first white space outside quotes, as in "a b"/'c d'.
func cutQuotedWord(line string) (word, rest string, err error) {
	for rest = line; rest != ""; {
		bare := strings.IndexFunc(rest, func(r rune) bool { return isQuote(r) || unicode.IsSpace(r) })
		if bare < 0 {
			return word + rest, "", nil
		}
		if word, rest = word+rest[:bare], rest[bare:]; !isQuote(rune(rest[0])) {
			break
		}
		var part string
		if part, rest, err = cutQuoted(rest); err != nil {
			return "", "", err
		}
		word += part
	}
	return word, rest, nil
}

// cutQuoted returns the text between the quote at the start of s and its closing quote, and what follows.
func cutQuoted(s string) (text, rest string, err error) {
	var out []byte
	quote := s[0]
	for rest = s[1:]; rest != ""; {
		switch {
		case rest[0] == quote:
			return string(out), rest[1:], nil
		case rest[0] == '\\' && quote == '"':
			r, multibyte, tail, err := strconv.UnquoteChar(rest, quote)
			if err != nil {
				return "", "", usagef(`unknown escape in %s; write a backslash as \\, or use single quotes`, s)
			}
			if rest = tail; multibyte {
				out = append(out, string(r)...)
			} else {
				out = append(out, byte(r))
			}
		default:
			out, rest = append(out, rest[0]), rest[1:]
		}
	}
	return "", "", usagef("the quote in %s is not closed; write %s%c, or ./%s for a name that begins with a quote", s, s, quote, s)
}
