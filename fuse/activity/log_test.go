package activity

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"dfs/internal/base/errors"
)

func open(t *testing.T, l *Log) *Reader {
	t.Helper()
	r, err := l.Open()
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// drain reads until a read would block.
func drain(r *Reader) string {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	var text []byte
	for buffer := make([]byte, 1000); ; {
		n, _ := r.Read(ctx, buffer)
		if text = append(text, buffer[:n]...); n == 0 {
			return string(text)
		}
	}
}

func TestStalledReaderLosesOnlyItsOwnLines(t *testing.T) {
	var l Log
	stalled, quick := open(t, &l), open(t, &l)
	line := append(bytes.Repeat([]byte("x"), 1023), '\n')
	for range BufferBytes/len(line) + 7 {
		if l.Add(line); drain(quick) != string(line) {
			t.Fatal("the quick reader lost a line")
		}
	}
	if got := drain(stalled); got != strings.Repeat(string(line), BufferBytes/len(line))+"# 7 lines lost: the reader was too slow\n" {
		t.Errorf("the stalled reader got %d bytes that end in %q", len(got), got[len(got)-50:])
	}
	if l.Add([]byte("next\n")); drain(stalled) != "next\n" {
		t.Error("the log does not resume")
	}
}

func TestReadersAreBounded(t *testing.T) {
	var l Log
	var readers []*Reader
	for range MaxReaders {
		readers = append(readers, open(t, &l))
	}
	if _, err := l.Open(); !errors.Is(err, errors.KindBusy) {
		t.Errorf("one reader too many: %v", err)
	}
	for _, r := range readers {
		if !l.Watched() {
			t.Error("not watched despite a reader")
		}
		r.Close()
	}
	if l.Watched() {
		t.Error("watched without a reader")
	}
}
