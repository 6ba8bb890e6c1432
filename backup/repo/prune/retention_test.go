package prune

import (
	"strings"
	"testing"
	"time"

	"dfs/backup/repo/format"
)

func TestRetention(t *testing.T) {
	const days = "2024-12-29 2024-12-30 2025-01-01 2025-01-31 2025-06-02 2025-06-03 2025-06-03"
	for _, c := range []struct {
		keep       Retention
		days, want string
	}{
		{Retention{Last: 2}, days, "67"},
		{Retention{Last: 1}, days, "7"},
		{Retention{Daily: 3}, days, "4567"},
		{Retention{Daily: 3}, days + " 2025-06-04", "578"},
		{Retention{Weekly: 4}, days, "13467"},
		{Retention{Last: 2, Monthly: 2}, days, "467"},
		{Retention{Yearly: 9}, days, "267"},
		{Retention{Daily: 3}, days + " 2099-01-01", "578"},
		{Retention{Daily: 2}, days + " 1970-01-02", "78"},
	} {
		var roots []format.Name
		for i, day := range strings.Fields(c.days) {
			taken, err := time.ParseInLocation(time.DateOnly, day, time.Local)
			if err != nil {
				t.Fatal(err)
			}
			roots = append(roots, format.NewRootName(uint32(i+1), taken))
		}
		kept, expired := c.keep.split(roots)
		got := ""
		for _, n := range kept {
			got += string(rune('0' + n.Number))
		}
		if got != c.want || len(kept)+len(expired) != len(roots) {
			t.Errorf("%+v of %s keeps %s, want %s", c.keep, c.days, got, c.want)
		}
	}
}

func TestARunByHandOutlastsTheNextRuns(t *testing.T) {
	byHand := time.Date(2025, 6, 3, 15, 0, 0, 0, time.Local)
	roots := []format.Name{format.NewRootName(1, byHand)}
	for _, later := range []time.Duration{time.Minute, 12 * time.Hour, 23 * time.Hour, 24 * time.Hour} {
		roots = append(roots, format.NewRootName(uint32(len(roots)+1), byHand.Add(later)))
		kept, _ := Retention{Daily: 7, Weekly: 4, Monthly: 12}.split(roots)
		if isKept := kept[0] == roots[0]; isKept != (later < 24*time.Hour) {
			t.Errorf("after %v, these stay: %v", later, kept)
		}
	}
}
