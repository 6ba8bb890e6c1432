//go:build !linux

package cluster

func setUserTimeout(uintptr) {}
