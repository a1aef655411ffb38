package redistest

import (
	"bytes"
	"io"
	"net"
	"testing"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// Conn is a client connection whose errors fail the test.
type Conn struct {
	t        testing.TB
	client   *client.Conn
	received bytes.Buffer
}

// Dial connects to addr. The connection is closed when the test ends.
func Dial(t testing.TB, addr string) *Conn {
	t.Helper()
	socket, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	c := &Conn{t: t}
	c.client = client.NewConn(teeConn{socket, &c.received})
	return c
}

// Send pipelines the commands. Call Read or Text once for each of them.
func (c *Conn) Send(commands ...[]string) {
	c.t.Helper()
	var encoded []byte
	for _, command := range commands {
		encoded = client.AppendCommand(encoded, command...)
	}
	if err := c.client.SendRaw(encoded); err != nil {
		c.t.Fatal(err)
	}
}

// Read reads one reply.
func (c *Conn) Read() client.Value {
	c.t.Helper()
	v, err := c.client.Read(timeout)
	if err != nil {
		c.t.Fatal(err)
	}
	return v
}

// Text reads one scalar reply and returns it as a string. An error reply keeps its leading dash, and a null is returned
// as "(nil)".
func (c *Conn) Text() string {
	c.t.Helper()
	v := c.Read()
	switch {
	case v.Nil:
		return "(nil)"
	case v.Kind == client.Error:
		return "-" + string(v.Text)
	}
	return string(v.Text)
}

// Raw runs one command and returns its reply exactly as the server encoded it. No other reply may be outstanding.
func (c *Conn) Raw(args ...string) []byte {
	c.t.Helper()
	c.received.Reset()
	c.Send(args)
	c.Read()
	return bytes.Clone(c.received.Bytes())
}

// teeConn copies everything that it reads to a writer.
type teeConn struct {
	net.Conn
	w io.Writer
}

func (c teeConn) Read(b []byte) (int, error) { return io.TeeReader(c.Conn, c.w).Read(b) }
