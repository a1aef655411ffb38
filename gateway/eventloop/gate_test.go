package eventloop

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// neverCommitted is a session that echoes its input. Its output waits for a log position that is never committed.
type neverCommitted struct{ c *Conn }

func (s neverCommitted) Data(in []byte) int {
	s.c.W.Buf, s.c.W.WaitForPosition = append(s.c.W.Buf, in...), 1
	return len(in)
}

func (neverCommitted) Closed() {}

// deferredWriter is a session that echoes its input. Its output waits for a deferred record.
type deferredWriter struct {
	c     *Conn
	shard *changelog.Shard
}

func (s deferredWriter) Data(in []byte) int {
	s.c.W.Buf, s.c.W.WaitForPosition = append(s.c.W.Buf, in...), s.shard.LogTableChanges(in)
	return len(in)
}

func (deferredWriter) Closed() {}

// TestHeldOutputFlushesDeferredRecords verifies that output does not wait for a record that nothing would flush.
func TestHeldOutputFlushesDeferredRecords(t *testing.T) {
	for _, portable := range []bool{false, true} {
		log, ks := changelog.New(), keyspace.New(0, 1, 1)
		t.Cleanup(ks.Close)
		log.AddReader(func(r *changelog.Reader, _ []byte, end uint64) { r.Commit(end) }).SetRemote(true)
		shard := log.Shard(0)
		shard.Attach(ks)
		d, err := New(Options{Loops: 1, Portable: portable, Log: log}, &harness{t: t}, keepAlive)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(d.Close)
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		open := func(c *Conn, _ any) Session { return deferredWriter{c, shard} }
		if err := d.Serve(l.(*net.TCPListener), open); err != nil {
			t.Fatal(err)
		}
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(waitTimeout))
		if _, err := conn.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Read(make([]byte, 1)); err != nil {
			t.Errorf("portable %v: %v", portable, err)
		}
	}
}

// TestCloseHeldConns verifies that a client whose reply is held is disconnected without receiving it.
func TestCloseHeldConns(t *testing.T) {
	for _, portable := range []bool{false, true} {
		d, err := New(Options{Loops: 2, Portable: portable, Log: changelog.New()}, &harness{t: t}, keepAlive)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(d.Close)
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		if err := d.Serve(l.(*net.TCPListener), func(c *Conn, _ any) Session { return neverCommitted{c} }); err != nil {
			t.Fatal(err)
		}
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 1)
		_ = conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
		if n, err := conn.Read(b); n != 0 || err == io.EOF {
			t.Errorf("portable %v: read %d bytes (error %v), want the reply to be held", portable, n, err)
		}
		for _, r := range d.Runners() {
			r.CloseHeldConns()
		}
		_ = conn.SetReadDeadline(time.Now().Add(waitTimeout))
		if n, err := conn.Read(b); n != 0 || err != io.EOF {
			t.Errorf("portable %v: read %d bytes (error %v), want EOF", portable, n, err)
		}
	}
}

// TestPortableClosesWithHeldOutput verifies that Close does not wait for a commit that never comes.
func TestPortableClosesWithHeldOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := NewPortable(Options{Log: changelog.New()}, &harness{t: t}, keepAlive)
		client, server := net.Pipe()
		if err := d.Adopt(server, nil, func(c *Conn, _ any) Session { return neverCommitted{c} }); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		d.Close()
		if n, err := client.Read(make([]byte, 1)); n != 0 || err != io.EOF {
			t.Errorf("read %d bytes (error %v), want EOF", n, err)
		}
	})
}
