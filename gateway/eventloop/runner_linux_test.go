package eventloop

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// faultySession echoes its input. It panics after an incomplete reply if the input is "panic", and closes its
// connection if the input is "close".
type faultySession struct {
	conn          *Conn
	panicsOnClose bool
}

func (s *faultySession) Data(in []byte) int {
	s.conn.W.Raw(in)
	switch string(in) {
	case "panic":
		panic("injected")
	case "close":
		s.conn.Close()
	}
	return len(in)
}

func (s *faultySession) Closed() {
	if s.panicsOnClose {
		s.panicsOnClose = false
		panic("injected")
	}
}

type disposableSession struct {
	faultySession
	abandoned bool
}

func (s *disposableSession) Abandon() { s.abandoned = true }

// supervisedLoop returns a driver with one loop that has not been started.
func supervisedLoop(t *testing.T) (Driver, *loop) {
	t.Helper()
	d, err := NewEpoll(Options{Loops: 1, Supervised: true}, &harness{t: t}, keepAlive)
	if err != nil {
		t.Fatal(err)
	}
	return d, d.loops[0]
}

// attach connects a client to s, whose faultySession is base.
func attach(t *testing.T, d Driver, s Session, base *faultySession) net.Conn {
	t.Helper()
	c, err := Connect(d, func(c *Conn, _ any) Session {
		base.conn = c
		return s
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(waitTimeout))
	return c
}

// runUntilFailure runs iterations until one fails.
func runUntilFailure(l Poller) *Failure {
	for {
		if f := l.Iterate(l.Wait()); f != nil {
			return f
		}
	}
}

func TestRunAfterSessionPanic(t *testing.T) {
	d, l := supervisedLoop(t)
	failing, bystander := &disposableSession{}, &faultySession{}
	clients := []net.Conn{attach(t, d, failing, &failing.faultySession), attach(t, d, bystander, bystander)}
	_, _ = io.WriteString(clients[0], "panic")

	f := runUntilFailure(l)
	if f.Panic != "injected" || f.Closed != 2 || !strings.Contains(string(f.Stack), "faultySession") {
		t.Errorf("got panic %v, %d closed connections and stack %s", f.Panic, f.Closed, f.Stack)
	}
	if !failing.abandoned {
		t.Error("the session was not abandoned")
	}
	for i, c := range clients {
		if got, err := io.ReadAll(c); len(got) > 0 || err != nil {
			t.Errorf("client %d read %q (error %v), want only EOF", i, got, err)
		}
	}

	next := &faultySession{}
	c := attach(t, d, next, next)
	go l.run()
	defer d.Close()
	_, _ = io.WriteString(c, "x")
	if _, err := io.ReadFull(c, make([]byte, 1)); err != nil {
		t.Errorf("the restarted loop does not serve: %v", err)
	}
}

func TestPostedFunctionsSurviveFailure(t *testing.T) {
	d, l := supervisedLoop(t)
	s := &disposableSession{}
	attach(t, d, s, &s.faultySession)
	ran := ""
	l.post(func() {
		s.conn.PostLoop(func() { ran += "a" })
		s.conn.Post(func() {
			s.conn.PostLoop(func() { ran += "c" })
			panic("injected")
		})
		s.conn.PostLoop(func() { ran += "b" })
	})
	runUntilFailure(l)
	if f := l.Shutdown(); f != nil || ran != "abc" {
		t.Errorf("got failure %v and ran %q, want each function to run once and in order", f, ran)
	}
}

func TestShutdownContinuesAfterFailure(t *testing.T) {
	d, l := supervisedLoop(t)
	s := &disposableSession{}
	attach(t, d, s, &s.faultySession)
	l.Iterate(l.Wait()) // opens the session
	s.conn.Post(func() { panic("injected") })
	if l.Shutdown() == nil {
		t.Fatal("the shutdown did not fail")
	}
	if f := l.Shutdown(); f != nil || l.post(func() {}) {
		t.Errorf("got failure %v, want a closed loop", f)
	}
}

func TestUnsafePanicsAreNotRecovered(t *testing.T) {
	for name, provoke := range map[string]func(t *testing.T, d Driver, l *loop){
		"outside a session": func(_ *testing.T, _ Driver, l *loop) { l.post(func() { panic("injected") }) },
		"in a session that is not disposable": func(t *testing.T, d Driver, _ *loop) {
			s := &faultySession{}
			_, _ = io.WriteString(attach(t, d, s, s), "panic")
		},
		"while closing a session": func(t *testing.T, d Driver, _ *loop) {
			s := &disposableSession{faultySession: faultySession{panicsOnClose: true}}
			_, _ = io.WriteString(attach(t, d, s, &s.faultySession), "close")
		},
	} {
		t.Run(name, func(t *testing.T) {
			d, l := supervisedLoop(t)
			defer l.shutdown()
			defer func() {
				if p := recover(); p != "injected" {
					t.Errorf("got panic %v, want the injected one", p)
				}
			}()
			provoke(t, d, l)
			runUntilFailure(l)
		})
	}
}
