package systemd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/user"
	"path"
	"strconv"
	"strings"
	"time"

	sdbus "github.com/coreos/go-systemd/v22/dbus"
	"github.com/godbus/dbus/v5"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/retry"
)

const (
	// scopeWait bounds the start of a scope, and scopePoll is the time between two looks at it.
	scopeWait, scopePoll = 5 * time.Second, 5 * time.Millisecond
	// scopeStopWait is TimeoutStopSec of dfs-mount@.service.
	scopeStopWait = 150 * time.Second
)

// manager is an instance of systemd, by the name of its bus.
type manager string

const (
	noManager     manager = ""
	systemManager manager = "system"
	userManager   manager = "user"
)

// LeaveLogin moves the process of the mount at dir from its login or terminal into a scope of its own. logind does
// not stop that scope, and a shutdown sends it SIGTERM first, whereas the scopes of GNOME Terminal get only SIGKILL.
// Children that start later follow. Outside a login, and without systemd, it does nothing.
func LeaveLogin(ctx context.Context, dir string) error {
	to := managerAfterLogin(ownGroup(), os.Geteuid() == 0, lingers())
	if to == noManager || !sharesPIDs() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, scopeWait)
	defer cancel()
	scope := fmt.Sprintf("dfs-mount-%d.scope", os.Getpid())
	if err := to.startScope(ctx, scope, dir); err != nil {
		return errors.New(errors.KindIO, "cannot start %s through the %s bus: %w", scope, to, cmp.Or(ctx.Err(), err))
	}
	for path.Base(ownGroup()) != scope {
		if retry.Sleep(ctx, scopePoll) != nil {
			return errors.New(errors.KindTimeout, "systemd has not started %s within %v", scope, scopeWait)
		}
	}
	return nil
}

// FreezesBeforeSleep reports whether this process is in user.slice, which systemd-sleep freezes before the kernel syncs.
func FreezesBeforeSleep() bool { return strings.HasPrefix(ownGroup(), "/user.slice/") }

// managerAfterLogin returns the manager under which a process of a control group outlives its login. Unless a user
// lingers, that user's manager ends with the last login, whereas most systems let a login's own processes stay.
// A desktop's terminal is under that manager already. A service that is no desktop application keeps its processes.
func managerAfterLogin(group string, isRoot, lingers bool) manager {
	isRootsService := strings.Contains(group, "/user@0.service/") && path.Ext(group) == ".service"
	unit := path.Base(group)
	isApplication := path.Ext(unit) == ".scope" || strings.HasPrefix(unit, "app-")
	switch {
	case !strings.HasPrefix(group, "/user.slice/"), isRootsService:
		return noManager
	case isRoot:
		return systemManager
	case lingers && strings.HasPrefix(unit, "session-"), isApplication && strings.Contains(group, "/user@"):
		return userManager
	}
	return noManager
}

// startScope asks a manager to put this process into a new scope. A shutdown stops root's scope as it does
// dfs-mount@.service: after the logins, and before the network and the node.
func (m manager) startScope(ctx context.Context, scope, dir string) error {
	conn, err := sdbus.NewConnection(func() (*dbus.Conn, error) { return m.connect(ctx) })
	if err != nil {
		return err
	}
	defer conn.Close()
	// With ignore-dependencies, the scope does not wait for a node that is still starting.
	_, err = conn.StartTransientUnitContext(ctx, scope, "ignore-dependencies", []sdbus.Property{
		sdbus.PropPids(uint32(os.Getpid())),
		sdbus.PropDescription("dfs mount at " + escape.Line(dir)),
		{Name: "CollectMode", Value: dbus.MakeVariant("inactive-or-failed")},
		{Name: "TimeoutStopUSec", Value: dbus.MakeVariant(uint64(scopeStopWait.Microseconds()))},
		sdbus.PropAfter("local-fs.target", "network.target", "network-online.target", "remote-fs-pre.target", Unit),
		sdbus.PropBefore("remote-fs.target", "systemd-user-sessions.service", "systemd-logind.service"),
	}, nil)
	return err
}

// connect opens the manager's bus until ctx ends. Unlike go-systemd's own call, it never runs dbus-launch.
func (m manager) connect(ctx context.Context) (*dbus.Conn, error) {
	if m == systemManager {
		return dbus.ConnectSystemBus(dbus.WithContext(ctx))
	}
	bus, err := dbus.SessionBusPrivateNoAutoStartup(dbus.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	if err := bus.Auth(nil); err != nil {
		return nil, err
	}
	return bus, bus.Hello()
}

// ownGroup returns the control group in which systemd keeps this process, or "".
func ownGroup() string {
	text, _ := os.ReadFile("/proc/self/cgroup")
	return groupIn(string(text))
}

// groupIn reads /proc/PID/cgroup. A container also lists the hierarchies that only its host uses, with the path "/".
func groupIn(table string) string {
	for line := range strings.Lines(table) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		isSystemds := len(fields) == 3 && (fields[1] == "" || fields[1] == "name=systemd")
		if isSystemds && fields[2] != "/" {
			return fields[2]
		}
	}
	return ""
}

// sharesPIDs reports whether systemd runs in this PID namespace. Elsewhere this process's number means another process.
func sharesPIDs() bool {
	self, _ := os.Readlink("/proc/self")
	first, _ := os.ReadFile("/proc/1/comm")
	return booted() && self == strconv.Itoa(os.Getpid()) && string(first) == "systemd\n"
}

func lingers() bool {
	account, err := user.Current()
	if err != nil {
		return false
	}
	return hostfile.Exists("/var/lib/systemd/linger/" + account.Username)
}
