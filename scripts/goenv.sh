# shellcheck shell=bash disable=SC2154
# Sourced by the scripts that test and lint with the go command in $go. Tests and linters run that command too.
# With -trimpath, these scripts, another clone and `make build` use the same entries of Go's cache. Such a binary finds
# Go's sources only through GOROOT.
# The compiler and the linker run faster with fewer garbage collections. -toolexec keeps that setting from the tests.
GOFLAGS="$("$go" env GOFLAGS) -trimpath '-toolexec=env GOGC=400'"
GOROOT=$("$go" env GOROOT)
export GOFLAGS GOROOT PATH=$GOROOT/bin:$PATH
