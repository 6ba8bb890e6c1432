package main

import (
	"time"

	"dfs/admin"
	"dfs/internal/base/escape"
)

// absentLinesMax bounds the absent sessions that dfs status names.
const absentLinesMax = 5

// absenceAdvice follows the absent sessions in dfs status and dfs session ls.
const absenceAdvice = "an absent mount is no fault: it may be asleep or out of reach. " +
	"If it has crashed, end its session with dfs session evict SESSION"

func (o *operator) printAbsent(absent []admin.AbsentSession) {
	if len(absent) == 0 {
		return
	}
	for _, s := range absent[:min(len(absent), absentLinesMax)] {
		o.printf("absent for %v: session %d, %s\n", s.AbsentFor.Round(time.Second), s.ID, escape.Line(s.Name))
	}
	if more := len(absent) - absentLinesMax; more > 0 {
		o.printf("absent: %d more (see: dfs session ls)\n", more)
	}
	o.printf(absenceAdvice + "\n")
}
