package script

import (
	"bytes"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/shard/reply"
)

// server is a redis-server process started by a test.
type server struct {
	t    testing.TB
	addr string
}

func startRedis(t testing.TB) *server {
	t.Helper()
	return &server{t, target.StartRedis8(t).Addr}
}

// conn is a connection to a server, with a fixed RESP version.
type conn struct{ redis *redistest.Conn }

func (s *server) dial(proto uint8) *conn {
	c := redistest.Dial(s.t, s.addr)
	if proto == reply.RESP3 {
		c.Raw("HELLO", "3")
	}
	return &conn{c}
}

// do runs one command and returns the raw reply.
func (c *conn) do(args ...[]byte) []byte {
	command := make([]string, len(args))
	for i, arg := range args {
		command[i] = string(arg)
	}
	return c.redis.Raw(command...)
}

// forwarder is a Caller that forwards commands to a redis-server.
type forwarder struct{ conns map[uint8]*conn }

func (s *server) forwarder() *forwarder {
	return &forwarder{map[uint8]*conn{2: s.dial(2), 3: s.dial(3)}}
}

func (f *forwarder) Call(args [][]byte, w *reply.Writer, _ bool) {
	if string(args[0]) == "eval" {
		w.Error("ERR This Redis command is not allowed from script")
		return
	}
	out := f.conns[w.Proto].do(args...)
	switch {
	case bytes.HasPrefix(out, []byte("-ERR unknown command")):
		w.Error("ERR Unknown Redis command called from script")
	case bytes.HasPrefix(out, []byte("-ERR wrong number of arguments")):
		w.Error("ERR Wrong number of args calling Redis command from script")
	default:
		w.Raw(out)
	}
}

func (f *forwarder) CheckACL(args [][]byte) ACLVerdict {
	out := f.conns[2].do(append([][]byte{[]byte("ACL"), []byte("DRYRUN"), []byte("default")}, args...)...)
	switch {
	case bytes.HasPrefix(out, []byte("-ERR wrong number of arguments")):
		return ACLWrongArity
	case out[0] == '-':
		return ACLUnknownCommand
	}
	return ACLAllowed
}
