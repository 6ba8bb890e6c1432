//go:build !linux

package linger

import "time"

func pollInput(uintptr, time.Duration) {}
