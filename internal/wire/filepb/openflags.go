package filepb

import (
	"os"

	"dfs/internal/base/oflag"
)

// The flags of an open on the wire. They are the same on every platform. Without an access mode, a file is opened for
// reading.
//
// Released clients send their own O_* flags, and released nodes read the field as theirs. So each flag on which amd64
// and arm64 agree has its Linux value. The two disagree on the bits 0x3c000, which must never get a meaning.
const (
	OpenWriteOnly = 0x1
	OpenReadWrite = 0x2
	OpenExec      = 0x20 // needs the permission to execute instead of the permission to read
	OpenCreate    = 0x40
	OpenExclusive = 0x80
	OpenTruncate  = 0x200
	OpenAppend    = 0x400
	OpenDataSync  = 0x1000
	OpenNoAtime   = 0x40000
	OpenSync      = 0x100000 | OpenDataSync
	OpenDirectory = 0x10000000
)

// openFlag is one flag on the wire and on this platform.
type openFlag struct{ wire, local uint32 }

var openFlags = append([]openFlag{
	{OpenWriteOnly, uint32(os.O_WRONLY)}, {OpenReadWrite, uint32(os.O_RDWR)}, {OpenCreate, uint32(os.O_CREATE)},
	{OpenExclusive, uint32(os.O_EXCL)}, {OpenTruncate, uint32(os.O_TRUNC)}, {OpenAppend, uint32(os.O_APPEND)},
	{OpenSync, uint32(os.O_SYNC)}, {OpenDataSync, oflag.DataSync}, {OpenDirectory, oflag.Directory},
}, platformOpenFlags...)

// OpenFlagsToWire translates this platform's O_* flags. It omits those that concern only the client, such as O_DIRECT.
func OpenFlagsToWire(local uint32) (wire uint32) {
	for _, f := range openFlags {
		if local&f.local == f.local {
			wire |= f.wire
		}
	}
	return wire
}

// OpenFlagsFromWire returns this platform's O_* flags. Like open(2), it ignores unknown bits.
func OpenFlagsFromWire(wire uint32) (local uint32) {
	for _, f := range openFlags {
		if wire&f.wire == f.wire {
			local |= f.local
		}
	}
	return local
}
