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
		{Retention{Daily: 3}, days, "457"},
		{Retention{Weekly: 4}, days, "1347"},
		{Retention{Last: 2, Monthly: 2}, days, "467"},
		{Retention{Yearly: 9}, days, "27"},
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
