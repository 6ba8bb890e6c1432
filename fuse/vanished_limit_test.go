package fuse

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTaskThatOnlyWaitsIsForgottenToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var v vanished
		v.met(1)
		began := time.Now()
		for v.lately(1) {
			time.Sleep(time.Millisecond)
			sent := time.Now()
			time.Sleep(keepFor)
			v.waited(1, sent)
		}
		if took := time.Since(began).Round(keepFor); took != keepForMax {
			t.Errorf("the task's lookups keep their files for %v", took)
		}
	})
}
