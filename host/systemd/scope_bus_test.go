package systemd

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	sdbus "github.com/coreos/go-systemd/v22/dbus"
	"github.com/godbus/dbus/v5"

	"dfs/tests/support/expect"
	"dfs/tests/support/logindtest"
)

// eachManager runs a test for both managers. point gives the manager's bus an address, and the other bus a dead one.
func eachManager(t *testing.T, test func(t *testing.T, m manager, point func(address string))) {
	variables := map[manager]string{systemManager: "DBUS_SYSTEM_BUS_ADDRESS", userManager: "DBUS_SESSION_BUS_ADDRESS"}
	for m, own := range variables {
		t.Run(string(m), func(t *testing.T) {
			test(t, m, func(address string) {
				for _, name := range variables {
					t.Setenv(name, "unix:path="+filepath.Join(t.TempDir(), "none"))
				}
				t.Setenv(own, address)
			})
		})
	}
}

// serveManager imitates systemd on a private bus, and returns the bus's address.
func serveManager(t *testing.T, start func(name, mode string, properties []sdbus.Property) *dbus.Error) string {
	bus := logindtest.NewBus(t)
	bus.Start()
	method := func(name, mode string, p []sdbus.Property, _ []sdbus.PropertyCollection) (dbus.ObjectPath, *dbus.Error) {
		return "/org/freedesktop/systemd1/job/1", start(name, mode, p)
	}
	bus.Serve("org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager",
		map[string]any{"StartTransientUnit": method})
	return os.Getenv("DBUS_SYSTEM_BUS_ADDRESS")
}

func TestAScopeIsRequestedOnItsManagersBus(t *testing.T) {
	want := map[string]any{
		"name": "a.scope", "mode": "ignore-dependencies",
		"PIDs":            []uint32{uint32(os.Getpid())},
		"Description":     `dfs mount at /mnt/a\xff`, // D-Bus carries only UTF-8
		"CollectMode":     "inactive-or-failed",
		"TimeoutStopUSec": uint64(150_000_000),
		"After":           []string{"local-fs.target", "network.target", "network-online.target", "remote-fs-pre.target", Unit},
		"Before":          []string{"remote-fs.target", "systemd-user-sessions.service", "systemd-logind.service"},
	}
	eachManager(t, func(t *testing.T, m manager, point func(string)) {
		requests := make(chan map[string]any, 1)
		point(serveManager(t, func(name, mode string, properties []sdbus.Property) *dbus.Error {
			request := map[string]any{"name": name, "mode": mode}
			for _, p := range properties {
				request[p.Name] = p.Value.Value()
			}
			requests <- request
			return nil
		}))
		expect.NoError(t, m.startScope(t.Context(), "a.scope", "/mnt/a\xff"))
		if got := <-requests; !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestAManagersRefusalIsReported(t *testing.T) {
	eachManager(t, func(t *testing.T, m manager, point func(string)) {
		point(serveManager(t, func(string, string, []sdbus.Property) *dbus.Error {
			return dbus.MakeFailedError(os.ErrPermission)
		}))
		if err := m.startScope(t.Context(), "a.scope", "/mnt"); err == nil || !strings.Contains(err.Error(), "denied") {
			t.Errorf("got %v", err)
		}
	})
}

func TestTheContextEndsTheWaitForASilentManager(t *testing.T) {
	eachManager(t, func(t *testing.T, m manager, point func(string)) {
		ctx, cancel := context.WithCancel(t.Context())
		point(serveManager(t, func(string, string, []sdbus.Property) *dbus.Error {
			cancel()
			<-t.Context().Done()
			return nil
		}))
		if m.startScope(ctx, "a.scope", "/mnt") == nil || ctx.Err() == nil {
			t.Error("the call has not waited for the manager")
		}
	})
}

func TestTheContextEndsTheWaitForASilentBus(t *testing.T) {
	eachManager(t, func(t *testing.T, m manager, point func(string)) {
		listener := expect.Value(net.Listen("unix", "")) // the kernel picks an abstract name
		defer listener.Close()
		point("unix:abstract=" + strings.TrimPrefix(listener.Addr().String(), "@"))
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			defer cancel()
			if conn, err := listener.Accept(); err == nil {
				context.AfterFunc(t.Context(), func() { conn.Close() })
			}
		}()
		if m.startScope(ctx, "a.scope", "/mnt") == nil || ctx.Err() == nil {
			t.Error("the call has not waited for the bus")
		}
	})
}
