package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"time"

	"dfs/tests/harness"
)

const (
	systemDistant = "dfs-0.5ms"
	// switchRoundTrip is what the switch adds to a round trip between any two machines, besides its own work.
	switchRoundTrip = 500 * time.Microsecond
	distantMounts   = 2
)

// distantSystem is a dfs cluster whose nodes and mounts each have a network namespace on the tests' switch.
//
// The switch is a process of its own. In the benchmark's process it would stall whenever the workloads block threads.
type distantSystem struct {
	dfsSystem
	netSwitch *exec.Cmd
	network   switchNetwork
}

// switchNetwork is what the switch prints when it is ready.
type switchNetwork struct {
	Hosts     []switchHost
	RoundTrip time.Duration // the median over TCP, without other traffic
}

type switchHost struct{ Address, Namespace string }

func (s *distantSystem) start(dir string) error {
	s.c.profiles = "" // the benchmark cannot reach these processes' ports
	s.farm = &farm{c: s.c, dir: dir, namespaceOf: map[string]string{}}
	if err := s.startSwitch(); err != nil {
		return err
	}
	for i, host := range s.network.Hosts {
		log := fmt.Sprintf("mnt%d.log", i-farmNodes+1)
		if i < farmNodes {
			log = fmt.Sprintf("n%d.log", i)
			s.farm.addrs = append(s.farm.addrs, host.Address+":7470")
		}
		s.farm.namespaceOf[log] = host.Namespace
	}
	return s.farm.startFounders()
}

func (s *distantSystem) startSwitch() error {
	cmd := exec.Command("/proc/self/exe", "-switch")
	cmd.Stderr = os.Stderr
	output, err := cmd.StdoutPipe()
	if err == nil {
		err = startChild(cmd)
	}
	if err != nil {
		return err
	}
	s.netSwitch = cmd
	if err := json.NewDecoder(output).Decode(&s.network); err != nil {
		return fmt.Errorf("the switch did not start (it needs root and /dev/net/tun): %w", err)
	}
	return nil
}

func (s *distantSystem) processes() []process {
	return append(s.dfsSystem.processes(), process{name: "switch", pid: s.netSwitch.Process.Pid})
}

func (s *distantSystem) stop() error {
	err := s.dfsSystem.stop()
	if s.netSwitch != nil {
		_ = s.netSwitch.Process.Kill()
		_ = s.netSwitch.Wait()
	}
	return err
}

// roundTripOf returns the measured round trip between the machines of a subject, or 0 if it has only one.
func roundTripOf(s subject) time.Duration {
	if m, ok := s.(*mounted); ok {
		if distant, ok := m.system.(*distantSystem); ok {
			return distant.network.RoundTrip
		}
	}
	return 0
}

// serveSwitch runs the switch until the process is killed.
func serveSwitch() error {
	network := harness.NewSwitch()
	var hosts []*harness.Host
	var ready switchNetwork
	for i := range farmNodes + distantMounts {
		host, err := network.AddHost(fmt.Sprint(i))
		if err != nil {
			return err
		}
		for _, other := range hosts {
			network.Set(host, other, harness.Line{Latency: switchRoundTrip / 2})
			network.Set(other, host, harness.Line{Latency: switchRoundTrip / 2})
		}
		hosts = append(hosts, host)
		ready.Hosts = append(ready.Hosts, switchHost{host.Address, host.Namespace()})
	}
	var err error
	if ready.RoundTrip, err = measureRoundTrip(ready.Hosts[0], ready.Hosts[1]); err != nil {
		return err
	}
	if err := json.NewEncoder(os.Stdout).Encode(ready); err != nil {
		return err
	}
	select {}
}

func measureRoundTrip(from, to switchHost) (time.Duration, error) {
	var listener net.Listener
	var conn net.Conn
	err := inNamespace(to.Namespace, func() (err error) {
		listener, err = net.Listen("tcp", to.Address+":0")
		return err
	})
	if err != nil {
		return 0, err
	}
	defer listener.Close()
	err = inNamespace(from.Namespace, func() (err error) {
		conn, err = net.Dial("tcp", listener.Addr().String())
		return err
	})
	if err != nil {
		return 0, err
	}
	trips, err := roundTrips(listener, conn, 1000)
	return median(trips), err
}

// roundTrips times count echoes of one byte on conn, which was dialled to listener. It closes conn.
func roundTrips(listener net.Listener, conn net.Conn, count int) (trips []time.Duration, err error) {
	defer conn.Close()
	go func() {
		if echo, err := listener.Accept(); err == nil {
			_, _ = io.Copy(echo, struct{ io.Reader }{echo}) // not spliced in the kernel
			_ = echo.Close()
		}
	}()
	trips, message := make([]time.Duration, count), []byte{1}
	for i := 0; i < count && err == nil; i++ {
		start := time.Now()
		if _, err = conn.Write(message); err == nil {
			_, err = io.ReadFull(conn, message)
		}
		trips[i] = time.Since(start)
	}
	return trips, err
}
