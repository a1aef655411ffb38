package resptest

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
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
	conns    map[net.Conn]bool
	serving  sync.WaitGroup
}

// Start starts a server. The handler returns a complete RESP reply, "" for no reply, or HangUp. Replies are sent in
// writes of at most chunk bytes, or in one write if chunk is 0.
func Start(t *testing.T, chunk int, handler func(args []string) string) *Server {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{Addr: l.Addr().String(), handler: handler, chunk: chunk, conns: map[net.Conn]bool{}}
	s.serving.Go(func() { s.accept(l) })
	t.Cleanup(func() {
		l.Close()
		s.mu.Lock()
		for c := range s.conns {
			c.Close()
		}
		s.mu.Unlock()
		s.serving.Wait()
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

func (s *Server) accept(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		s.mu.Lock()
		s.conns[c] = true
		s.mu.Unlock()
		s.serving.Go(func() {
			defer c.Close()
			s.serve(c)
		})
	}
}

// serve handles a connection until the first error. It does not report the error, because the client under test notices
// the closed connection.
func (s *Server) serve(c net.Conn) {
	r := bufio.NewReader(c)
	for {
		args, err := readCommand(r)
		if err != nil {
			return
		}
		s.mu.Lock()
		s.commands = append(s.commands, args)
		s.mu.Unlock()
		text := s.handler(args)
		if text == HangUp {
			return
		}
		if s.send(c, text) != nil {
			return
		}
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

func readCommand(r *bufio.Reader) ([]string, error) {
	count, err := readLength(r, '*')
	if err != nil {
		return nil, err
	}
	args := make([]string, count)
	for i := range args {
		n, err := readLength(r, '$')
		if err != nil {
			return nil, err
		}
		b := make([]byte, n+2)
		if _, err := io.ReadFull(r, b); err != nil {
			return nil, err
		}
		args[i] = string(b[:n])
	}
	return args, nil
}

func readLength(r *bufio.Reader, kind byte) (int, error) {
	line, err := r.ReadString('\n')
	if err != nil {
		return 0, err
	}
	n, err := strconv.Atoi(strings.TrimRight(line[1:], "\r\n"))
	if err != nil || line[0] != kind || n < 1 && kind == '*' || n < 0 {
		return 0, fmt.Errorf("%q is not a valid %c line", line, kind)
	}
	return n, nil
}
