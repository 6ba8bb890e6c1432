package loglimit

import (
	"log/slog"
	"slices"
	"testing"
)

func TestThinned(t *testing.T) {
	var logged []int
	for failures := range 20 {
		if Thinned(slog.LevelWarn, failures) == slog.LevelWarn {
			logged = append(logged, failures)
		}
	}
	if want := []int{0, 1, 2, 4, 8, 16}; !slices.Equal(logged, want) {
		t.Errorf("logged %v, want %v", logged, want)
	}
}
