package vault

import (
	"runtime"

	"golang.org/x/sys/cpu"
)

// LacksAES reports whether this processor is known to have no AES instructions.
func LacksAES() bool {
	switch runtime.GOARCH {
	case "amd64", "386":
		return !cpu.X86.HasAES
	case "arm64":
		return !cpu.ARM64.HasAES
	case "arm":
		return !cpu.ARM.HasAES
	}
	return false
}
