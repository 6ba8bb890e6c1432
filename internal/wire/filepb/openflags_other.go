//go:build !linux

package filepb

var platformOpenFlags []openFlag
