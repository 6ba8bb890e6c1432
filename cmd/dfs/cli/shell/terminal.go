package shell

import (
	"bytes"
	"errors"
	"io"
	"os"

	"golang.org/x/term"
)

// RunTerminal prompts for lines, with editing and history, until exit or Ctrl-D. It then closes the files that are left
// open. The caller has put the terminal keyboard into raw mode. explain may add advice to the error of a command.
func (s *Shell) RunTerminal(keyboard *os.File, explain func(error) error) error {
	defer s.closeAll()
	t := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{&interruptFilter{in: keyboard}, s.out}, "dfs> ")
	s.out = t
	s.printf("type help for the commands, exit or Ctrl-D to leave\n")
	for {
		if width, height, err := term.GetSize(int(keyboard.Fd())); err == nil && width > 0 {
			_ = t.SetSize(width, height) // a failed repaint shows again in ReadLine
		}
		line, err := t.ReadLine()
		if errors.Is(err, io.EOF) {
			s.printf("\n")
			return nil
		}
		if err != nil && !errors.Is(err, term.ErrPasteIndicator) {
			return err
		}
		exit, err := s.run(line)
		if err != nil {
			s.printf("%v\n", explain(err))
		}
		if exit {
			return nil
		}
	}
}

// interruptFilter makes Ctrl-C discard the line. term.Terminal would take Ctrl-C for the end of input.
type interruptFilter struct {
	in      io.Reader
	pending []byte
}

const (
	ctrlC       = "\x03"
	discardLine = "\x05\x15\r" // Ctrl-E, Ctrl-U, Enter
)

func (f *interruptFilter) Read(p []byte) (int, error) {
	if len(f.pending) == 0 {
		n, err := f.in.Read(p)
		if err != nil {
			return 0, err
		}
		f.pending = bytes.ReplaceAll(p[:n], []byte(ctrlC), []byte(discardLine))
	}
	n := copy(p, f.pending)
	f.pending = f.pending[n:]
	return n, nil
}
