package partition

import (
	"log"
	"os"
	"testing"

	"dfs/tests/harness"
)

func TestMain(m *testing.M) {
	if os.Getenv(programVariable) == "" {
		harness.MainInOwnNetworkAndMounts(m)
	} else if err := serveCalls(); err != nil {
		log.Fatal(err)
	}
}
