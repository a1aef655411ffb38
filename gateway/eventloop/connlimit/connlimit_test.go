package connlimit_test

import (
	"net"
	"testing"

	"github.com/troupedb/troupe/gateway/eventloop/connlimit"
)

type fakeConn struct {
	net.Conn
	host   byte
	closed bool
}

func (c *fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, c.host)} }

func (c *fakeConn) Close() error {
	c.closed = true
	return nil
}

func TestFloodEvictsOnlyItsOwnUnprotectedConnections(t *testing.T) {
	pool := connlimit.New(6, 0)
	otherHost, loggedIn := &fakeConn{host: 2}, &fakeConn{host: 1}
	pool.Admit(otherHost)
	if !pool.Admit(loggedIn).Protect() {
		t.Fatal("the first connection could not be protected")
	}
	flood := make([]fakeConn, 100)
	for i := range flood {
		flood[i].host = 1
		pool.Admit(&flood[i])
	}
	if otherHost.closed || loggedIn.closed {
		t.Errorf("evicted: other host %v, protected %v", otherHost.closed, loggedIn.closed)
	}
	for i := range flood {
		if want := i < len(flood)-4; flood[i].closed != want {
			t.Errorf("connection %d: closed = %v", i, !want)
		}
	}
}

func TestOnlyHalfOfThePoolCanBeProtected(t *testing.T) {
	pool := connlimit.New(2, 0)
	first, second := pool.Admit(&fakeConn{}), pool.Admit(&fakeConn{})
	if !first.Protect() || second.Protect() {
		t.Fatal("exactly one of two connections must be protected")
	}
	first.Close()
	if !second.Protect() {
		t.Error("closing a connection did not release its protection")
	}
}
