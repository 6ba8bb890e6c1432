package share

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// endlessListener always has another connection, from the address in from.
type endlessListener struct {
	net.Listener
	from string
}

type idleConn struct {
	net.Conn
	from net.Addr
}

func (l *endlessListener) Accept() (net.Conn, error) {
	return idleConn{from: &net.TCPAddr{IP: net.ParseIP(l.from), Port: 1}}, nil
}

func (*endlessListener) Close() error   { return nil }
func (c idleConn) RemoteAddr() net.Addr { return c.from }
func (idleConn) Close() error           { return nil }

func acceptFrom(t *testing.T, p *places, from string) net.Conn {
	p.Listener.(*endlessListener).from = from
	conn, err := p.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

func TestAFloodEvictsOnlyItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlaces(&endlessListener{})
		slow := acceptFrom(t, p, "192.0.2.1")
		user := acceptFrom(t, p, "2001:db8::1")
		LoggedIn(user)
		first := acceptFrom(t, p, "2001:db8::2")
		start := time.Now()
		for range connectionsMax {
			acceptFrom(t, p, "2001:db8::3")
		}
		if WhileOpen(slow).Err() != nil || WhileOpen(user).Err() != nil {
			t.Error("a user or another network's login was evicted")
		}
		if WhileOpen(first).Err() == nil || len(p.open) != connectionsMax {
			t.Errorf("%d connections are open, or the flood's oldest is", len(p.open))
		}
		if waited := time.Since(start); waited != loginGrace {
			t.Errorf("the evictions came after %v", waited)
		}
	})
}

func TestUsersWaitForUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlaces(&endlessListener{})
		var last net.Conn
		for range usersMax {
			last = acceptFrom(t, p, "192.0.2.1")
			LoggedIn(last)
		}
		start := time.Now()
		time.AfterFunc(time.Minute, func() { _ = last.Close() })
		LoggedIn(acceptFrom(t, p, "192.0.2.2"))
		if waited := time.Since(start); waited != time.Minute {
			t.Errorf("accepted after %v", waited)
		}
		time.AfterFunc(time.Minute, func() { _ = p.Close() })
		if _, err := p.Accept(); err == nil {
			t.Error("a closed listener has accepted")
		}
	})
}

func TestAnAccountTakesOnlyItsOwnPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlaces(&endlessListener{})
		logIn := func(account string) net.Conn {
			conn := acceptFrom(t, p, "192.0.2.1")
			LoggedInAs(conn, account)
			return conn
		}
		safe := []net.Conn{logIn("ben")}
		for range placesPerAccount {
			safe = append(safe, logIn("anna"))
		}
		LoggedInAs(safe[1], "anna") // a further request on a connection needs no second place
		beyond := logIn("anna")
		for range 2 * connectionsMax {
			logIn("anna")
		}
		LoggedOut(safe[2])
		safe[2] = logIn("anna")
		safe = append(safe, logIn("ben"))
		for range connectionsMax {
			logIn("anna")
		}
		for i, conn := range safe {
			if WhileOpen(conn).Err() != nil {
				t.Errorf("connection %d was evicted", i)
			}
		}
		if WhileOpen(beyond).Err() == nil {
			t.Error("a connection beyond the account's limit has stayed")
		}
	})
}
