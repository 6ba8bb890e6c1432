package transport

import (
	"bytes"
	"crypto/rand"
	"io"
	"testing"
	"testing/iotest"

	"dfs/tests/support/expect"
)

type countingReader struct {
	io.Reader
	reads int
}

func (r *countingReader) Read(p []byte) (int, error) {
	r.reads++
	return r.Reader.Read(p)
}

func TestReadAheadHoldsABufferOnlyForABacklog(t *testing.T) {
	for size, wantReads := range map[int]int{100: 1, 256 << 10: 2, 2 * gatherBytes: 3} {
		sent := make([]byte, size)
		expect.Value(rand.Read(sent))
		source := &countingReader{Reader: bytes.NewReader(sent)}
		r, record := &readAhead{source: source}, make([]byte, 16<<10)
		var got []byte
		for len(got) < size {
			got = append(got, record[:expect.Value(r.Read(record))]...)
			other := &readAhead{source: bytes.NewReader(make([]byte, gatherBytes)), backlog: true}
			expect.Value(io.Copy(io.Discard, other)) // overwrites a buffer that was given back too early
		}
		if !bytes.Equal(got, sent) || source.reads != wantReads || r.buffer != nil {
			t.Errorf("%d bytes took %d reads instead of %d, have changed, or keep a buffer", size, source.reads, wantReads)
		}
	}
}

func TestReadAheadSurvivesATimeout(t *testing.T) {
	r := &readAhead{source: iotest.TimeoutReader(bytes.NewReader([]byte("abc")))}
	expect.Value(r.Read(make([]byte, 1)))
	if _, err := r.Read(make([]byte, 1)); err != iotest.ErrTimeout {
		t.Fatalf("got %v, want the timeout", err)
	}
	if rest := expect.Value(io.ReadAll(r)); string(rest) != "bc" {
		t.Errorf("the rest is %q", rest)
	}
}
