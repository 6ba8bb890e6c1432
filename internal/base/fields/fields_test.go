package fields

import (
	"math"
	"testing"
)

func TestFieldsComeBack(t *testing.T) {
	for _, v := range []uint64{0, 127, 128, 1 << 56, math.MaxUint64} {
		if got := len(Append(nil, v)); got != Len(v) {
			t.Errorf("%d takes %d bytes, but Len is %d", v, got, Len(v))
		}
		r := Reader{Rest: append(AppendString(Append(nil, v, 2), "ab"), "xyz"...)}
		if r.Uint() != v || r.CountSized(2, 3) != 2 || r.String(2) != "ab" {
			t.Errorf("the fields from %d on differ", v)
		}
		if b := r.Bytes(2); string(b) != "xy" || cap(b) != 2 || string(r.Rest) != "z" {
			t.Errorf("got %q with capacity %d, and %q is left", b, cap(b), r.Rest)
		}
	}
}

func TestABadFieldEndsTheReading(t *testing.T) {
	for name, c := range map[string]struct {
		input string
		read  func(*Reader)
	}{
		"cut number":        {"\x80", func(r *Reader) { r.Uint() }},
		"padded number":     {"\x81\x00", func(r *Reader) { r.Uint() }},
		"number over limit": {"\x02\x01", func(r *Reader) { r.Bool() }},
		"cut list":          {"\x02\x01\x01\x01", func(r *Reader) { r.CountSized(9, 2) }},
		"cut bytes":         {"\x01\x01", func(r *Reader) { r.Bytes(3) }},
		"cut string":        {"\x02a", func(r *Reader) { r.String(9) }},
		"string over limit": {"\x02ab", func(r *Reader) { r.String(1) }},
	} {
		r := Reader{Rest: []byte(c.input)}
		c.read(&r)
		if !r.Bad || r.More() || r.Uint() != 0 || r.Bytes(1) != nil {
			t.Errorf("%s: the reader goes on: %+v", name, r)
		}
	}
}
