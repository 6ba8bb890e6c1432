package space

import "testing"

func TestNextCapacity(t *testing.T) {
	for name, c := range map[string]struct {
		now, used, measured, bound, granted, want uint64
		unknownMember                             bool
	}{
		"the disk bounds the flag":      {now: 9000, measured: 1000, bound: 9000, want: 1000},
		"the flag is exact":             {now: 1000, measured: 9000, bound: 1001, want: 1001},
		"the flag holds from the start": {measured: 9000, bound: 1000, unknownMember: true, want: 1000},
		"the flag may be below the use": {now: 1000, used: 900, measured: 1, bound: 500, want: 500},
		"no rise without a member":      {now: 1000, used: 1000, measured: 9000, unknownMember: true, want: 1000},
		"the flag needs no measurement": {bound: 1000, unknownMember: true, want: 1000},
		"no rise without a measurement": {now: 500, bound: 1000, unknownMember: true, want: 500},
		"noise":                         {now: 1000, used: 100, measured: 995, want: 1000},
		"the last room goes":            {now: 1000, used: 995, measured: 1, want: 995},
		"a little room returns":         {now: 1000, used: 1000, measured: 1005, want: 1005},
		"reserved data has arrived":     {now: 500, used: 600, granted: 700, measured: 1, want: 600},
		"removals do not raise it":      {now: 500, used: 600, measured: 1, want: 500},
		"the first capacity":            {measured: 100, want: 100},
		"no first one without a member": {measured: 100, unknownMember: true, want: 0},
		"noise upwards":                 {now: 1000, measured: 1005, want: 1000},
		"a rise of 2%":                  {now: 1000, measured: 1020, want: 1020},
		"not without a member":          {now: 1000, measured: 1020, unknownMember: true, want: 1000},
		"a fall needs no other member":  {now: 1000, measured: 900, unknownMember: true, want: 900},
	} {
		r := CapacityReview{Store: Store{Capacity: c.now, Used: c.used}, Offer: c.measured, AllOffers: !c.unknownMember,
			Bound: c.bound, Granted: c.granted}
		if got := r.Next(); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestAMemberThatLagsDoesNotFillTheCluster(t *testing.T) {
	store := Store{Capacity: 1500, Used: 1000}
	for name, c := range map[string]struct{ offer, most, want uint64 }{
		"it lags":             {600, 9000, 1500},
		"and has little room": {600, 1200, 1200},
		"its disk is full":    {600, 600, 600},
		"its pool needs room": {1100, 9000, 1100},
	} {
		if got := store.CurrentOffer(c.offer, c.most); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}
