package wizard

import (
	"testing"
)

func TestWhenASpreadIsCheap(t *testing.T) {
	for _, c := range []struct {
		size, used uint64
		want       bool
	}{
		{size: 1000, used: 699, want: true}, {size: 1000, used: 700},
		{size: 500, want: true}, {size: 499}, {size: 0},
	} {
		f := spreadForecast{sizeBefore: 1000, SizeBytes: c.size, UsedBytes: c.used}
		if f.isCheap() != c.want {
			t.Errorf("wrong for %+v", c)
		}
	}
}
