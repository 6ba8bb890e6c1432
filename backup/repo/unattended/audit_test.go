package unattended

import (
	"testing"
	"time"

	"dfs/node/jobs"
)

func TestWhenAnAuditIsDue(t *testing.T) {
	const day, large = 24 * time.Hour, 2000 << 30
	for name, c := range map[string]struct {
		every, age  time.Duration
		size, added uint64
		due         bool
	}{
		"a late 14th night":   {every: day, age: 14*day + time.Hour, size: large},
		"an early 15th night": {every: day, age: 15*day - time.Hour, size: large, due: true},
		"hourly":              {every: time.Hour, age: 15 * day, size: large, due: true},
		"the first week":      {every: 7 * day, age: 7 * day, size: large},
		"the second week":     {every: 7 * day, age: 14 * day, size: large, due: true},
		"every 10 days":       {every: 10 * day, age: 10 * day, size: large, due: true},
		"the clock went back": {every: day, age: -day, size: large, due: true},
		"small":               {every: day, age: day, size: 99 << 30, due: true},
		"grown a little":      {every: day, age: day, size: large, added: 99 << 30},
		"grown by 5%":         {every: day, age: day, size: large, added: 100 << 30, due: true},
	} {
		var task jobs.Task
		task.EverySeconds = int64(c.every / time.Second)
		last := audit{taken: time.Now(), size: c.size, added: c.added}
		if due := last.isDue(task, last.taken.Add(c.age)); due != c.due {
			t.Errorf("%s: due is %v", name, due)
		}
	}
}
