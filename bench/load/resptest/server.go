package resptest

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/tidwall/redcon"
)

// HangUp is a special handler result that makes the server close the connection.
const HangUp = "hang up"

// Server listens on a free loopback port until the test ends.
type Server struct {
	// Addr is the server's host:port.
	Addr string

	handler  func(args []string) string
	chunk    int
	mu       sync.Mutex
	commands [][]string
}

// Start starts a server. The handler returns a complete RESP reply, "" for no reply, or HangUp. Replies are sent in
// writes of at most chunk bytes, or in one write if chunk is 0.
func Start(t *testing.T, chunk int, handler func(args []string) string) *Server {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{Addr: l.Addr().String(), handler: handler, chunk: chunk}
	var serving sync.WaitGroup
	accepted := func(redcon.Conn) bool {
		serving.Add(1)
		return true
	}
	closed := func(redcon.Conn, error) { serving.Done() }
	// Serve closes the connections and returns nil once the listener is closed.
	serving.Go(func() { _ = redcon.Serve(l, s.serve, accepted, closed) })
	t.Cleanup(func() {
		l.Close()
		serving.Wait()
	})
	return s
}

// Commands returns the arguments of all received commands that have the given name, ignoring case. An empty name
// matches all commands.
func (s *Server) Commands(name string) [][]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var found [][]string
	for _, args := range s.commands {
		if name == "" || strings.EqualFold(args[0], name) {
			found = append(found, args)
		}
	}
	return found
}

// serve handles one command. It writes to the socket itself, because redcon would hold back the reply until the end of
// the pipeline. It does not report a failed write, because the client under test notices the closed connection.
func (s *Server) serve(c redcon.Conn, cmd redcon.Command) {
	if c.Context() == HangUp {
		return // redcon still delivers the rest of a pipeline after Close
	}
	args := make([]string, len(cmd.Args))
	for i, arg := range cmd.Args {
		args[i] = string(arg)
	}
	s.mu.Lock()
	s.commands = append(s.commands, args)
	s.mu.Unlock()
	if text := s.handler(args); text == HangUp || s.send(c.NetConn(), text) != nil {
		c.SetContext(HangUp)
		c.Close()
	}
}

func (s *Server) send(c net.Conn, text string) error {
	for len(text) > 0 {
		n := len(text)
		if s.chunk > 0 {
			n = min(n, s.chunk)
		}
		if _, err := io.WriteString(c, text[:n]); err != nil {
			return err
		}
		text = text[n:]
	}
	return nil
}
