// Package dialog talks to a person at a terminal of 80 columns. It escapes all that it prints.
package dialog

import (
	"bufio"
	"context"
	stderrors "errors"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
)

const promptColumns = 79

// Dialog is a conversation. A failed write is not reported, because the terminal is the only place for the report.
type Dialog struct {
	out io.Writer
	in  *bufio.Scanner
}

// New returns a Dialog.
func New(in io.Reader, out io.Writer) *Dialog { return &Dialog{out: out, in: bufio.NewScanner(in)} }

// Line prints a text that must not be wrapped, such as a command.
func (d *Dialog) Line(text string) { _, _ = io.WriteString(d.out, escape.Text(text)+"\n") }

// Say prints a paragraph after an empty line.
func (d *Dialog) Say(text string) { d.Line("\n" + Wrap("", "", text)) }

// Item prints a paragraph that hangs from its label.
func (d *Dialog) Item(label, text string) {
	d.Line(Wrap(label, strings.Repeat(" ", utf8.RuneCountInString(label)), text))
}

// Wrap is Fill for a dialog, whose prompts need the last column for the cursor.
func Wrap(first, rest, text string) string { return Fill(promptColumns, first, rest, text) }

// Fill breaks a text at spaces. Its first line begins with first, and each other one with rest.
// A line that begins with a space is a command, and stays whole.
func Fill(columns int, first, rest, text string) string {
	var lines []string
	line := first
	for paragraph := range strings.SplitSeq(escape.Text(text), "\n") {
		words := strings.Split(paragraph, " ")
		if strings.HasPrefix(paragraph, " ") {
			words = []string{paragraph}
		}
		line += words[0]
		for _, word := range words[1:] {
			if utf8.RuneCountInString(line+" "+word) > columns {
				lines = append(lines, line)
				line = rest + word
			} else {
				line += " " + word
			}
		}
		lines = append(lines, line)
		line = rest
	}
	return strings.Join(lines, "\n")
}

// Ask repeats a question until take accepts the answer. An empty answer stands for the proposal.
func (d *Dialog) Ask(ctx context.Context, question, proposal string, take func(answer string) error) error {
	if proposal != "" {
		question += " [" + proposal + "]"
	}
	for {
		_, _ = io.WriteString(d.out, Wrap("", "", question)+" ")
		answer, err := d.read(ctx)
		if err != nil {
			d.Line("")
			return err
		}
		if answer == "" {
			answer = proposal
		}
		if err = take(answer); err == nil {
			return nil
		}
		d.Item("  ", err.Error())
	}
}

// read leaves its goroutine behind if ctx ends. The Dialog must not be asked again then.
func (d *Dialog) read(ctx context.Context) (string, error) {
	hasLine := make(chan bool, 1)
	go func() { hasLine <- d.in.Scan() }()
	select {
	case <-ctx.Done():
		return "", errors.New(errors.KindInterrupted, "interrupted")
	case ok := <-hasLine:
		if !ok {
			return "", errors.New(errors.KindInterrupted, "the input has ended")
		}
	}
	isBlank := func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }
	return unquote(strings.TrimFunc(d.in.Text(), isBlank)), nil
}

// unquote drops the quotes that people put around a path or a URL, as for a shell.
func unquote(answer string) string {
	for _, quote := range []string{`"`, `'`} {
		if len(answer) > 1 && strings.HasPrefix(answer, quote) && strings.HasSuffix(answer, quote) {
			return answer[1 : len(answer)-1]
		}
	}
	return answer
}

// Confirm asks for yes or no. The proposal is one of those words, or empty.
func (d *Dialog) Confirm(ctx context.Context, question, proposal string) (isYes bool, err error) {
	if proposal == "" {
		question += " (yes or no)"
	}
	err = d.Ask(ctx, question, proposal, func(answer string) (err error) {
		isYes, err = YesOrNo(answer)
		return err
	})
	return isYes, err
}

// YesOrNo reads an answer.
func YesOrNo(answer string) (isYes bool, _ error) {
	switch strings.TrimRight(strings.ToLower(answer), ".!") {
	case "y", "yes":
		return true, nil
	case "n", "no":
		return false, nil
	}
	return false, stderrors.New("type yes or no")
}

// IsNone reports whether an answer declines a topic.
func IsNone(answer string) bool {
	switch strings.ToLower(answer) {
	case "none", "no", "n", "skip", "-":
		return true
	}
	return false
}

// Numbers reads a list such as "1, 3" or "2-4", whose numbers are from 1 to most. A repeated number counts once.
func Numbers(answer string, most int) (numbers []int, _ error) {
	isSeparator := func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) }
	invalid := errors.New(errors.KindInvalid, "type numbers of the list, from 1 to %d", most)
	seen := map[int]bool{}
	for item := range strings.FieldsFuncSeq(answer, isSeparator) {
		from, to, isRange := strings.Cut(item, "-")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.Atoi(from)
		last, lastErr := strconv.Atoi(to)
		if firstErr != nil || lastErr != nil || first < 1 || first > last || last > most {
			return nil, invalid
		}
		for n := first; n <= last; n++ {
			if !seen[n] {
				numbers = append(numbers, n)
			}
			seen[n] = true
		}
	}
	if len(numbers) == 0 {
		return nil, invalid
	}
	return numbers, nil
}
