package commandtest

import (
	"flag"
	"os"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/redistest"
)

var rewrite = flag.Bool("rewrite", false, "regenerate testdata from an installed redis-server 8.8.0")

// server is a connection to a redis-server that the test started.
type server struct {
	t    *testing.T
	conn *redistest.Conn
}

func startServer(t *testing.T) *server {
	t.Helper()
	return &server{t, redistest.Dial(t, target.StartRedis8(t).Addr)}
}

func (s *server) do(args ...string) Value {
	s.t.Helper()
	v, err := ParseRESP(s.conn.Raw(args...))
	if err != nil {
		s.t.Fatal(err)
	}
	return v
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
