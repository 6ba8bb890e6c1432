package format

import (
	"testing"

	"dfs/tests/support/golden"
)

func TestGoldenMarks(t *testing.T) {
	var all []byte
	for _, m := range []Mark{MarkPassedFsck, MarkFailedFsck, MarkUndecodable} {
		n := m.Of(Name{Kind: KindPack, Second: true, ID: 9})
		if parsed, ok := ParseName(n.String()); !ok || parsed != n {
			t.Errorf("%s parses as %+v", n, parsed)
		}
		all = append(append(all, n.String()...), EncodeMark(n)...)
	}
	golden.Check(t, "marks-v1.hex", all)
}
