package session

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
)

// refuseHTTP ends a connection that speaks HTTP, before the body of its request can run as commands. in is its input. A
// person who has typed this port into a browser is told where the node's page is.
func (s *Session) rejectHTTP(in []byte) {
	w := &s.Conn.W
	firstLine := bytes.HasPrefix(w.Buf, []byte("-")) && bytes.Count(w.Buf, []byte("\n")) == 1 // only that was answered
	if !firstLine || !bytes.HasPrefix(in, []byte("GET /")) || !bytes.Contains(in, []byte("\r\nAccept: text/html")) {
		// It may be a web page that makes a browser send commands here.
		slog.Warn("closed a connection that speaks HTTP", "client", s.Conn.Remote)
		s.Conn.Close()
		return
	}
	text := "This port is for Redis clients. The node has no page: --console-port gives it one.\n"
	if port := s.Server.Ports.Console.Load(); port != 0 {
		host, _, _ := net.SplitHostPort(s.Conn.Local) // a browser comes by TCP
		text = "This port is for Redis clients. The node's page is at " + s.Server.Ports.ConsoleScheme() + net.JoinHostPort(host, fmt.Sprint(port)) + "\n"
	}
	w.Buf = fmt.Appendf(w.Buf[:0], "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s", len(text), text)
	s.Conn.CloseAfterReply()
}
