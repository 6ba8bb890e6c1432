// Package logind hears of the machine's sleeps and shutdowns from systemd-logind, on the system bus.
//
// It holds an inhibitor lock of the mode "delay"; see org.freedesktop.login1(5). Such a lock cannot prevent either, and
// ends with the process. DBUS_SYSTEM_BUS_ADDRESS chooses another bus. Below, "sleep" also stands for a shutdown.
package logind

import (
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/godbus/dbus/v5"

	"dfs/internal/base/retry"
	"dfs/internal/vocab/sleep"
)

const (
	busName    = "org.freedesktop.login1"
	objectPath = "/org/freedesktop/login1"
	manager    = busName + ".Manager"

	// delay is a second less than the default of logind's InhibitDelayMaxSec.
	delay = 4 * time.Second
	// sleepTimeMax ends a sleep whose end is never announced, as when logind crashes. Time in suspend does not count.
	sleepTimeMax = 2 * time.Minute
	callWait     = 30 * time.Second
)

// Event is what a lock delays. Each gets a lock of its own, because logind refuses a combined one to a user who is not
// at the machine's own seat.
type Event struct{ what, signal string }

// The events.
var (
	Sleep    = Event{what: "sleep", signal: "PrepareForSleep"}
	Shutdown = Event{what: "shutdown", signal: "PrepareForShutdown"}
)

// PrepareFunc returns when its process is ready for a sleep. ctx ends when the sleep is over, or has been canceled.
type PrepareFunc func(ctx context.Context, notice sleep.Notice)

// Watch calls prepare before each event, one call at a time, until ctx ends. `systemd-inhibit --list` shows the reason.
// Without a bus or logind it keeps trying, because a mount may start before them.
func Watch(ctx context.Context, event Event, reason string, prepare PrepareFunc, log *slog.Logger) {
	backoff := retry.Backoff{Min: time.Second, Max: time.Minute}
	for {
		// The default handler may reorder the start and the end of a sleep.
		bus, err := dbus.ConnectSystemBus(dbus.WithContext(ctx), dbus.WithSignalHandler(dbus.NewSequentialSignalHandler()))
		if err == nil {
			w := watcher{bus: bus, event: event, reason: reason, prepare: prepare, log: log}
			err = w.run(bus.Context())
			_ = bus.Close() // err says more
		}
		log.Debug("no system bus, so no notice of a "+event.what, "error", err)
		if backoff.Wait(ctx) != nil {
			return
		}
	}
}

// watcher is Watch on one connection.
type watcher struct {
	bus     *dbus.Conn
	event   Event
	reason  string
	prepare PrepareFunc
	log     *slog.Logger

	lock *os.File // nil during a sleep, and while logind gives none
}

func (w *watcher) run(ctx context.Context) error {
	signals := make(chan *dbus.Signal)
	w.bus.Signal(signals)
	err := w.bus.AddMatchSignalContext(ctx, dbus.WithMatchSender(busName), dbus.WithMatchMember(w.event.signal))
	if err != nil {
		return err
	}
	err = w.bus.AddMatchSignalContext(ctx, dbus.WithMatchMember("NameOwnerChanged"), dbus.WithMatchArg(0, busName))
	if err != nil {
		return err
	}
	w.takeLock(ctx)
	defer func() { release(w.lock) }()
	endSleep := func() {}
	for signal := range signals {
		if begins, ok := w.decode(ctx, signal); ok {
			endSleep()
			if begins {
				endSleep = w.beginSleep(ctx)
			} else {
				w.takeLock(ctx)
			}
		}
	}
	endSleep()
	return dbus.ErrClosed
}

// decode reports whether a sleep begins or ends. A start or end of logind counts as the end of a sleep. The sender is
// checked, because any user can address a signal to this connection, and the bus then ignores the match rules.
func (w *watcher) decode(ctx context.Context, signal *dbus.Signal) (begins, ok bool) {
	const daemon = "org.freedesktop.DBus"
	if signal.Name != manager+"."+w.event.signal {
		return false, signal.Sender == daemon && signal.Name == daemon+".NameOwnerChanged"
	}
	var logind string
	err := w.bus.BusObject().CallWithContext(ctx, daemon+".GetNameOwner", 0, busName).Store(&logind)
	if err != nil || signal.Sender != logind {
		return false, false
	}
	err = dbus.Store(signal.Body, &begins)
	return begins, err == nil
}

// takeLock does not start logind. Without polkit, logind gives a lock only to root.
func (w *watcher) takeLock(ctx context.Context) {
	if w.lock != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callWait)
	defer cancel()
	call := w.bus.Object(busName, objectPath).
		CallWithContext(ctx, manager+".Inhibit", dbus.FlagNoAutoStart, w.event.what, "dfs", w.reason, "delay")
	var fd dbus.UnixFD
	if err := call.Store(&fd); err != nil {
		w.log.Info("logind gives no inhibitor lock, so a "+w.event.what+" will not wait for this mount", "cause", err)
		return
	}
	w.lock = os.NewFile(uintptr(fd), "inhibitor lock")
}

// beginSleep prepares in the background, and then releases the lock. The function end waits for that.
func (w *watcher) beginSleep(ctx context.Context) (end func()) {
	lock := w.lock
	w.lock = nil
	var notice sleep.Notice
	if lock != nil {
		notice.Delay = delay
	}
	ctx, cancel := context.WithTimeout(ctx, sleepTimeMax)
	prepared := make(chan struct{})
	go func() {
		defer close(prepared)
		defer release(lock)
		w.prepare(ctx, notice)
	}()
	return func() {
		cancel()
		<-prepared
	}
}

func release(lock *os.File) {
	if lock != nil {
		lock.Close()
	}
}
