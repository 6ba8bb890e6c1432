package main

import (
	"io"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/blockstore/raftstore"
	"dfs/tests/support/expect"
)

func TestStatusShowsTheVersions(t *testing.T) {
	const current = "0.8.0+abc1234"
	member := func(id, version string) admin.Node {
		n := admin.Node{Details: &raftstore.Status{Version: version}}
		n.ID = id
		return n
	}
	storage := &admin.Pool{Nodes: []admin.PoolNode{{ID: "up", Up: true, Version: "9524aa8\n"}, {ID: "down", Version: "old"}}}
	for want, s := range map[string]*admin.Status{
		"version: 0.8.0+abc1234\n": {Nodes: []admin.Node{member("a", current), member("b", current), {State: admin.StateSilent}}},
		"version: 0.8.0+abc1234 on a, c; 0978fdd on b\n": {
			Nodes: []admin.Node{member("c", current), member("b", ""), member("a", current)}},
		`version: 0.8.0+abc1234 on a; 9524aa8\n on up` + "\n": {Nodes: []admin.Node{member("a", current)}, Pool: storage},
	} {
		var out strings.Builder
		expect.NoError(t, new(statusFlags).print(&operator{out: &out, progress: newStepLine(io.Discard)}, s))
		if !strings.Contains(out.String(), "\n"+want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}
