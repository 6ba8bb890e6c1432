package wal

import (
	"reflect"
	"testing"
)

func recordWithSections() *Record {
	r := &Record{AllocDelta: -64, Trims: []Span{{VDisk: 16, Block: 64, Count: 64}}}
	r.Sections.Append(SectionQuota, []byte("quota"))
	r.Sections.Append(SectionPool, []byte("pool"))
	return r
}

func TestSectionsGolden(t *testing.T) {
	want := recordWithSections()
	b := want.AppendTo(nil)
	golden(t, "record-v2.hex", b)
	if got, err := DecodeRecord(b); err != nil || !reflect.DeepEqual(got.Sections, want.Sections) || len(b) != want.EncodedSize() {
		t.Errorf("decoded %+v from %d bytes: %v", got, len(b), err)
	}
}

func TestMalformedSectionsAreRefused(t *testing.T) {
	last := recordWithSections().EncodedSize() - len("quota") - sectionHeaderLen
	for name, c := range map[string]struct {
		at    int
		value byte
	}{
		"version 1": {4, 1}, "a kind twice": {last, 1}, "unknown kind": {last, 9},
		"empty": {last + 1, 0}, "too short": {last + 1, 4}, "too long": {last + 1, 6},
	} {
		b := recordWithSections().AppendTo(nil)
		b[c.at] = c.value
		if _, err := DecodeRecord(reseal(b)); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestWriterJoinsSections(t *testing.T) {
	sink := &heldSink{auto: true}
	w := newTestWriter(t, sink, Options{})
	for i, parts := range [][]string{{"a", "", "b"}, {""}, {"c"}} {
		var want string
		for _, part := range parts {
			var op Op
			if op.Sections.Append(SectionPool, []byte(part)); part == "" {
				op.Write(Addr{1, 1}, 0, []byte("x"))
			}
			if _, err := w.Commit(&op); err != nil {
				t.Fatal(err)
			}
			clear(op.Sections.Get(SectionPool)) // the Writer has a copy
			want += part
		}
		if err := w.Flush(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		r, err := DecodeRecord(sink.records[i])
		if err != nil || string(r.Sections.Get(SectionPool)) != want || (sink.records[i][4] == recordVersion) != (want == "") {
			t.Errorf("record %d is %+v: %v", i, r, err)
		}
	}
}
