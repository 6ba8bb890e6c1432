package coherence

import (
	"fmt"
	"os"
	"testing"

	"dfs/tests/harness"
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(timerVariable); dir != "" {
		if err := workUnderTimer(dir); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		fmt.Println("DONE")
		return
	}
	if path := os.Getenv(starvedVariable); path != "" {
		if err := chmodWhileStarved(path); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	harness.Main(m)
}
