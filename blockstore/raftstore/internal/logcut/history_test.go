package logcut

import (
	"strings"
	"testing"

	"dfs/blockstore/cutplan"
)

// A log is written as one digit for each entry's term, with a dot for a hole. The checkpoint is entry 1, of term 2.
// The first log is the node's own.
func TestChooseHistory(t *testing.T) {
	for _, c := range []struct{ name, logs, want string }{
		{"no log", "", "2"},
		{"a hole", "222.22", "222"},
		{"different holes", "2.22.2 22.2.2 222.22", "222222"},
		{"the same hole", "22.22 22.22", "22"},
		{"a longer log", "222 22233", "22233"},
		{"a log that ends in the hole, in the same term", "22.22 222", "22222"},
		{"a later common entry proves a change of term", "22..44 22234", "222344"},
		{"a proof through a third log", "2...5 2..45 2334", "23345"},
		{"a deposed leader's entry fills no hole", "22.33 2222222", "22"},
		{"the own tail ends where the newest log contradicts it", "2222222 22.33", "222"},
		{"a deposed leader's entry yields to the right one", "22.33 2222222 223", "22333"},
		{"the own tail was replaced", "222222 2233", "2233"},
		{"a higher term that lost", "22.4 233 2224", "2224"},
		{"a newer log that begins too late", "2222 ......33", "2222"},
		{"a log that contradicts the checkpoint", "22 3333", "22"},
		{"a log from before the checkpoint's term", "2 .111", "2"},
		{"a term that falls", "2232", "223"},
	} {
		var logs []terms
		for text := range strings.FieldsSeq(c.logs) {
			log := terms{}
			for i, digit := range text {
				if digit != '.' {
					log[uint64(i+1)] = uint64(digit - '0')
				}
			}
			logs = append(logs, log)
		}
		own := min(1, len(logs))
		h := chooseHistory(logs[:own], logs[own:], cutplan.Position{Index: 1, Term: 2})
		got := "2"
		for index := uint64(2); index <= h.end; index++ {
			got += string(rune('0' + h.kept[index]))
		}
		if got != c.want {
			t.Errorf("%s: %q gives %s, want %s", c.name, c.logs, got, c.want)
		}
	}
}

func TestReplacedFragmentAtACheckpointOfUnknownTerm(t *testing.T) {
	replaced, current := terms{1: 2, 2: 2}, terms{1: 3, 3: 3}
	if h := chooseHistory([]terms{replaced, current}, nil, cutplan.Position{Index: 1}); h.end != 1 {
		t.Errorf("the history reaches entry %d", h.end)
	}
}
