package space

import "testing"

func TestDFCountsTheFreeSpaceOfTheStandbysDiskOnce(t *testing.T) {
	const unit = 1 << 20
	for _, c := range []struct{ poolFree, poolAvailable, want uint64 }{
		{poolFree: 900, poolAvailable: 900, want: 900 + 72},  // the pool takes it all
		{poolFree: 900, poolAvailable: 400, want: 400 + 432}, // a smaller disk limits the pool
		{poolFree: 900, poolAvailable: 5000, want: 5000 + 72},
		{want: 72},
	} {
		d := StandbyDisk{Own: 400 * unit, PoolFree: c.poolFree * unit, Log: 400 * unit}
		cluster := Cluster{Store: Store{Capacity: d.Capacity()}, Pool: Pool{Enabled: true, Writable: true,
			Available: c.poolAvailable * unit, Shared: d.Shared(d.Capacity(), c.poolAvailable*unit)}}
		if got := cluster.DF().Available; got != c.want*unit {
			t.Errorf("%+v: df shows %d", c, got/unit)
		}
	}
}
