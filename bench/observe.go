package main

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

const debugFlag = "--debug-listen"

// costs is what the timed part of a row has used.
type costs struct {
	seconds  float64
	cpu      map[string]float64 // seconds by process
	requests map[string]int64   // FUSE requests by operation

	switches   int64   // context switches of all processes
	operations float64 // 0 unless the row counts operations
}

// operationCost is what the servers and the mounts together use for one operation. The workload's own use is not in it.
type operationCost struct {
	CPUMillis       float64 `json:"cpu_ms"`
	ContextSwitches float64 `json:"context_switches"`
}

// perOperation returns the zero value if there are no operations, or no processes.
func (c costs) perOperation() (each operationCost) {
	if c.operations == 0 {
		return each
	}
	for _, seconds := range c.cpu {
		each.CPUMillis += 1000 * seconds / c.operations
	}
	each.ContextSwitches = float64(c.switches) / c.operations
	return each
}

// observe starts to count the costs of some processes and of the dfs mount at dir, if there is one. With a prefix, it
// also saves the CPU profiles of the processes. The function that it returns ends the observation.
func observe(processes []process, dir, profilePrefix string) func() costs {
	var profiles []*cpuProfile
	for _, p := range processes {
		if p.debugAddr != "" && profilePrefix != "" {
			profiles = append(profiles, startProfile(p.debugAddr, profilePrefix+p.name+".pprof"))
		}
	}
	if len(profiles) > 0 {
		time.Sleep(50 * time.Millisecond) // net/http/pprof does not report that a profile has started
	}
	requestsBefore := fuseRequests(dir)
	switchesBefore, cpuBefore, start := switchCounts(processes), cpuTimes(processes), time.Now()
	return func() costs {
		c := costs{seconds: time.Since(start).Seconds(), cpu: map[string]float64{}, requests: map[string]int64{}}
		for name, used := range cpuTimes(processes) {
			c.cpu[name] = (used - cpuBefore[name]).Seconds()
		}
		for pid, after := range switchCounts(processes) {
			if before, ok := switchesBefore[pid]; ok {
				c.switches += max(after-before, 0) // a thread that ends takes its count with it
			}
		}
		for _, p := range profiles {
			p.stop()
		}
		for op, n := range fuseRequests(dir) {
			if n > requestsBefore[op] {
				c.requests[op] = n - requestsBefore[op]
			}
		}
		for _, p := range profiles {
			if err := p.save(); err != nil {
				fmt.Fprintf(os.Stderr, "no profile %s: %v\n", p.path, err)
			}
		}
		return c
	}
}

func cpuTimes(processes []process) map[string]time.Duration {
	times := map[string]time.Duration{}
	for _, p := range processes {
		if used, err := cpu(p.pid); err == nil {
			times[p.name] += used
		}
	}
	return times
}

// switchCounts returns the context switches so far, by pid.
func switchCounts(processes []process) map[int]int64 {
	counts := map[int]int64{}
	for _, p := range processes {
		if count, err := contextSwitches(p.pid); err == nil {
			counts[p.pid] = count
		}
	}
	return counts
}

// fuseRequests returns the counts of .dfs/stats, or none for another file system. Reading the file adds a few requests.
func fuseRequests(dir string) map[string]int64 {
	stats, _ := os.ReadFile(filepath.Join(dir, ".dfs", "stats"))
	counts := map[string]int64{}
	for line := range strings.Lines(string(stats)) {
		if op, count, ok := strings.Cut(strings.TrimSpace(line), "_total "); ok {
			counts[op], _ = strconv.ParseInt(count, 10, 64)
		}
	}
	return counts
}

// debugAddr finds a free port that is not reserved for one of the farm's nodes.
func (f *farm) debugAddr() (string, error) {
	for {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return "", err
		}
		if addr := l.Addr().String(); l.Close() == nil && !slices.Contains(f.addrs, addr) {
			return addr, nil
		}
	}
}

func debugAddrOf(cmd *exec.Cmd) string {
	if i := slices.Index(cmd.Args, debugFlag); i >= 0 {
		return cmd.Args[i+1]
	}
	return ""
}

// cpuProfile is a running request to net/http/pprof. The request names a duration that is never reached. Closing the
// sending half of the connection cancels the request's context, so the server ends the profile and sends it.
type cpuProfile struct {
	path string
	conn *net.TCPConn
	err  error
}

func startProfile(addr, path string) *cpuProfile {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return &cpuProfile{path: path, err: err}
	}
	_, err = io.WriteString(conn, "GET /debug/pprof/profile?seconds=86400 HTTP/1.0\r\n\r\n")
	return &cpuProfile{path: path, conn: conn.(*net.TCPConn), err: err}
}

func (p *cpuProfile) stop() {
	if p.err == nil {
		p.err = cmp.Or(p.conn.CloseWrite(), p.conn.SetReadDeadline(time.Now().Add(farmWait)))
	}
}

func (p *cpuProfile) save() error {
	if p.conn != nil {
		defer func() { _ = p.conn.Close() }()
	}
	if p.err != nil {
		return p.err
	}
	response, err := http.ReadResponse(bufio.NewReader(p.conn), nil)
	if err != nil {
		return err
	}
	data, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, data)
	}
	return os.WriteFile(p.path, data, 0o644)
}
