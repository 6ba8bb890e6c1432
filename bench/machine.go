package main

import (
	"fmt"
	"net"
	"syscall"
	"time"
)

// machine tells what the rates without a yardstick depend on: how fast this machine is at system calls and at passing messages
// between processes, which from one virtual machine to the next may differ tenfold.
func machine() (string, error) {
	const calls, trips = 200_000, 5_000
	start := time.Now()
	for range calls {
		syscall.Getppid()
	}
	call := time.Since(start) / calls
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return "", err
	}
	times, err := roundTrips(l, c, trips)
	var total time.Duration
	for _, t := range times {
		total += t
	}
	return fmt.Sprintf("a system call takes %v, a TCP round trip on loopback %v", call, (total / trips).Round(100*time.Nanosecond)), err
}
