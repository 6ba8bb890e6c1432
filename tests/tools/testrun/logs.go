package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// logDir returns where a run keeps the logs of its failed and flaky tests, until the next run of the same target.
func logDir(target string) string {
	top, _ := os.Getwd()
	return filepath.Join(top, "out", target+"-logs")
}

// keepLog stores the output of an inconclusive test, and returns the file's path.
func keepLog(dir string, first inconclusiveRun) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	path := filepath.Join(dir, strings.ReplaceAll(first.pkg, "/", "-")+"-"+first.test+".log")
	return path, os.WriteFile(path, []byte(first.output), 0o644)
}

// timesPath is where the long run keeps its tests' times, for testrun deal.
const timesPath = "out/test-long-times.json"

// keepTimes stores the times of the tests that have passed, as events of go test -json.
func keepTimes(path string, tests []finishedTest) error {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	for _, test := range tests {
		if !test.passed {
			continue
		}
		start := event{Action: "run", Package: test.pkg, Test: test.test}
		end := event{Action: "pass", Package: test.pkg, Test: test.test, Time: start.Time.Add(test.took)}
		if err := errors.Join(encoder.Encode(start), encoder.Encode(end)); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	defer giveToOwnerOfTree(path)
	return os.WriteFile(path, text.Bytes(), 0o644)
}

// giveToOwnerOfTree keeps a run under sudo from leaving logs, and their parent directory, that the user cannot remove.
func giveToOwnerOfTree(logs string) {
	var top syscall.Stat_t
	if os.Geteuid() != 0 || syscall.Stat(".", &top) != nil {
		return
	}
	give := func(path string) { _ = os.Lchown(path, int(top.Uid), int(top.Gid)) }
	give(filepath.Dir(logs))
	_ = filepath.WalkDir(logs, func(path string, _ fs.DirEntry, _ error) error {
		give(path)
		return nil
	})
}
