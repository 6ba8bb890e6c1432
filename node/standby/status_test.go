package standby

import (
	"reflect"
	"testing"
)

// A status can be asked for between any two rounds. Here the next round has not yet seen the change.
func TestStatusChangesNothing(t *testing.T) {
	for name, c := range planCases {
		asked, untouched := newBox(), newBox()
		for _, b := range []*box{asked, untouched} {
			c.change(b)
			for _, sb := range b.all {
				sb.stop = nil // functions are never deeply equal
			}
		}
		asked.describe(asked.situation)
		if !reflect.DeepEqual(asked, untouched) {
			t.Errorf("%s: the status has changed the manager's state", name)
		}
	}
}
