package gcpace

import (
	"runtime"
	"runtime/metrics"
	"testing"
	"time"
)

// awaitPercent collects until the collector's percentage is want.
func awaitPercent(t *testing.T, want uint64) {
	t.Helper()
	percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	for end := time.Now().Add(time.Minute); time.Now().Before(end); {
		runtime.GC()
		if metrics.Read(percent); percent[0].Value.Uint64() == want {
			return
		}
	}
	t.Fatalf("the percentage is %d, want %d", percent[0].Value.Uint64(), want)
}

func TestPercentFollowsTheLiveHeap(t *testing.T) {
	Start()
	awaitPercent(t, percentMax)
	large := make([]byte, 4*growthBytes)
	awaitPercent(t, percentMin)
	runtime.KeepAlive(large)
	awaitPercent(t, percentMax)
}
