package session

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
)

// rejectHTTP closes a connection that has sent an HTTP request, before the request body can be executed as commands. in
// is the connection's input. If the request looks like a person opening this port in a browser, the response points to
// the node's console.
func (s *Session) rejectHTTP(in []byte) {
	w := &s.Conn.W
	// Check that the only output so far is the error reply to the HTTP request line.
	firstLine := bytes.HasPrefix(w.Buf, []byte("-")) && bytes.Count(w.Buf, []byte("\n")) == 1
	if !firstLine || !bytes.HasPrefix(in, []byte("GET /")) || !bytes.Contains(in, []byte("\r\nAccept: text/html")) {
		// This may be a cross-protocol attack, in which a web page makes a browser send commands to this port.
		slog.Warn("closed a client connection that sent an HTTP request", "client", s.Conn.Remote)
		s.Conn.Close()
		return
	}
	text := "This port is for Redis clients. The web console is disabled on this node; enable it with --console-port.\n"
	if port := s.Server.Ports.Console.Load(); port != 0 {
		host, _, _ := net.SplitHostPort(s.Conn.Local) // browsers always connect over TCP
		text = "This port is for Redis clients. The web console is at " + s.Server.Ports.ConsoleScheme() +
			net.JoinHostPort(host, fmt.Sprint(port)) + "\n"
	}
	w.Buf = fmt.Appendf(w.Buf[:0], "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n"+
		"Connection: close\r\n\r\n%s", len(text), text)
	s.Conn.CloseAfterReply()
}
