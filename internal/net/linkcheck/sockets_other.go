//go:build !linux

package linkcheck

import "net/netip"

func limitSegments(uintptr, int) {}

func socketsTo(netip.Addr) []socket { return nil }
