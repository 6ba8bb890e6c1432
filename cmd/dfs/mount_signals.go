package main

import (
	"context"
	"os"
	"os/signal"
	"runtime/pprof"
	"syscall"
)

// dumpSignals make Go's runtime print the goroutines' stacks and exit. A fault of the program itself still does so.
var dumpSignals = []os.Signal{
	syscall.SIGQUIT, syscall.SIGABRT, syscall.SIGILL, syscall.SIGTRAP, syscall.SIGSYS, syscall.SIGSTKFLT,
	syscall.SIGSEGV, syscall.SIGBUS, syscall.SIGFPE,
}

// catchFatalSignals returns a context that also ends at the signals which main leaves fatal, so that none of them costs
// a mount its dirty data. They stay caught until the process exits.
func catchFatalSignals(ctx context.Context) context.Context {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the reader of the log may end first
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, dumpSignals...)
	if !signal.Ignored(syscall.SIGHUP) { // as in the background, and under nohup
		signal.Notify(caught, syscall.SIGHUP)
	}
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		for s := range caught {
			if s != syscall.SIGHUP {
				const asInAPanic = 2
				_ = pprof.Lookup("goroutine").WriteTo(os.Stderr, asInAPanic) // there is nowhere else to report
			}
			cancel()
		}
	}()
	return ctx
}
