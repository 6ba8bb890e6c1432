package filepb

import "syscall"

// fmodeExec is the flag with which the kernel opens a program for execve(2).
const fmodeExec = 0x20

var platformOpenFlags = []openFlag{{OpenExec, fmodeExec}, {OpenNoAtime, syscall.O_NOATIME}}
