package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"dfs/cmd/dfs/cli/workload"
)

// raftLoads maps the rows that bare Raft can stand beside to the loads of bench/bareraft.
var raftLoads = map[string]string{"write": "bulk", "sync": "one", "sync16": "sixteen"}

// bareRaft drives bench/bareraft, which stays up between rounds.
type bareRaft struct {
	c        config
	cmd      *exec.Cmd
	requests io.WriteCloser
	replies  *json.Decoder
}

type raftRequest struct {
	Load     string  `json:"load"`
	Seconds  float64 `json:"seconds"`
	BytesMax int64   `json:"bytes_max"`
}

type raftReply struct {
	Seconds     float64 `json:"seconds"`
	PerSecond   float64 `json:"per_s"`
	MBPerSecond float64 `json:"mb_per_s"`
	CPUSeconds  float64 `json:"all_nodes_cpu_s"`
}

// bareRaftBinary returns the program bareraft beside this one. If there is none, it builds one.
func bareRaftBinary(ctx context.Context, c config) (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	if path, err := exec.LookPath(filepath.Join(filepath.Dir(self), "bareraft")); err == nil {
		return path, nil
	}
	path := filepath.Join(c.dir, "bareraft")
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", path, "dfs/bench/bareraft").CombinedOutput(); err != nil {
		return "", fmt.Errorf("building bench/bareraft: %w: %s", err, out)
	}
	return path, nil
}

func (b *bareRaft) start(ctx context.Context) error {
	path, err := bareRaftBinary(ctx, b.c)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, path, "-serve", "-warm", fmt.Sprint(b.c.warmMiB), "-dir", b.c.dir)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.Stderr = os.Stderr
	if b.requests, err = cmd.StdinPipe(); err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := startChild(cmd); err != nil {
		return err
	}
	b.cmd, b.replies = cmd, json.NewDecoder(out)
	return b.replies.Decode(&raftReply{})
}

func (b *bareRaft) supports(row workload.Row) bool { return raftLoads[row.Name] != "" }

func (b *bareRaft) measure(ctx context.Context, plan workload.Group, report reporter) error {
	for _, row := range plan {
		request := raftRequest{Load: raftLoads[row.Name], Seconds: b.c.seconds}
		if row.Unit == workload.MBPerSecond {
			request.Seconds, request.BytesMax = 120, b.c.sizes().LargeBytes
		}
		var reply raftReply
		err := cmp.Or(json.NewEncoder(b.requests).Encode(request), b.replies.Decode(&reply))
		if ctx.Err() != nil {
			break
		}
		value := reply.PerSecond
		if row.Unit == workload.MBPerSecond {
			value = reply.MBPerSecond
		}
		report(row, value, costs{seconds: reply.Seconds, cpu: map[string]float64{"nodes": reply.CPUSeconds}}, err)
	}
	return nil
}

func (b *bareRaft) stop() error {
	if b.cmd == nil {
		return nil
	}
	return cmp.Or(b.requests.Close(), b.cmd.Wait())
}
