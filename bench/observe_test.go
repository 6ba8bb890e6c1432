package main

import (
	"strings"
	"testing"
)

func TestTheCostOfAnOperationCoversAllProcesses(t *testing.T) {
	used := costs{cpu: map[string]float64{"mount": 0.25, "n0": 0.5}, switches: 12000, operations: 500}
	if line := describeCosts(used); !strings.Contains(line, "each: 1.500 ms CPU, 24.0 switches") {
		t.Errorf("the line is %q", line)
	}
	used.operations = 0
	if line := describeCosts(used); strings.Contains(line, "each") {
		t.Errorf("without operations, the line is %q", line)
	}
}
