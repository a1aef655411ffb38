package programs

import (
	"bufio"
	"io"
	"math"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var migrateSpec = command.Spec{
	Name:       "migrate",
	Number:     325,
	Group:      command.GroupGeneric,
	Since:      "2.6.0",
	Summary:    "Transfers keys to another server",
	Complexity: "O(N) on both servers, where N is the total size of the values in bytes",
	Arity:      -6,
	Flags:      command.Write | command.MovableKeys,
	ACL:        command.CatKeyspace | command.CatDangerous,
	Tips:       []string{"nondeterministic_output"},
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Delete, Begin: command.Begin{Index: 3},
			Find: command.Find{Step: 1}},
		{Access: command.RW | command.Access | command.Delete | command.Incomplete,
			Begin: command.Begin{Keyword: "KEYS", StartFrom: -2}, Find: command.Find{Last: -1, Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "host", Type: command.ArgString},
		{Name: "port", Type: command.ArgInteger},
		{Name: "key-selector", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "key", Type: command.ArgKey},
			{Name: "empty-string", Type: command.ArgPureToken},
		}},
		{Name: "destination-db", Type: command.ArgInteger},
		{Name: "timeout", Type: command.ArgInteger},
		{Name: "copy", Type: command.ArgPureToken, Token: "COPY", Since: "3.0.0", Optional: true},
		{Name: "replace", Type: command.ArgPureToken, Token: "REPLACE", Since: "3.0.0", Optional: true},
		{Name: "authentication", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "auth", Type: command.ArgString, Display: "password", Token: "AUTH", Since: "4.0.7"},
			{Name: "auth2", Type: command.ArgBlock, Token: "AUTH2", Since: "6.0.0", Args: []command.Arg{
				{Name: "username", Type: command.ArgString},
				{Name: "password", Type: command.ArgString},
			}},
		}},
		{Name: "keys", Type: command.ArgKey, Display: "key", KeySpec: 1, Token: "KEYS", Since: "3.0.6", Optional: true,
			Multiple: true},
	},
	History: []command.Change{
		{Since: "3.0.0", Description: "Adds the `COPY` and `REPLACE` options."},
		{Since: "3.0.6", Description: "Adds the `KEYS` option."},
		{Since: "4.0.7", Description: "Adds the `AUTH` option."},
		{Since: "6.0.0", Description: "Adds the `AUTH2` option."},
	},
}

const (
	errMigrateKeys reply.Error = "ERR When using MIGRATE KEYS option, the key argument must be set to the " +
		"empty string"
	errMigrateConnect reply.Error = "IOERR error or timeout connecting to the client"
	errMigrateWrite   reply.Error = "IOERR error or timeout writing to target instance"
	errMigrateRead    reply.Error = "IOERR error or timeout reading to target instance"
)

const (
	// migrateTimeout is how long to wait for the target if MIGRATE is not given a positive timeout.
	migrateTimeout = time.Second
	// migrateFlushBytes is the buffer size at which MIGRATE flushes commands to the target before it reads more keys.
	migrateFlushBytes = 1 << 20
)

// migration is one execution of MIGRATE. The saga keeps the keys locked until the target has replied. Because the
// program waits for the network, it must not run on an event loop or hold mailbox locks. If this node or a shard fails
// between the target's reply and the commit, the keys exist on both servers, and the call is not retried.
type migration struct {
	t             *saga.Tx
	copy, replace bool
	auth          [][]byte // AUTH and its arguments
	keys          [][]byte
	timeout       time.Duration

	conn         io.ReadWriteCloser // nil until the first existing key is found
	replies      *bufio.Reader
	out          reply.Writer
	setupReplies int      // number of AUTH and SELECT replies still to be read
	setupFailed  bool     // AUTH or SELECT failed, so the keys may have gone to another database
	sent         [][]byte // keys whose replies are outstanding
	moved        [][]byte
	errReply     reply.Error
}

func migrate(t *saga.Tx) {
	m := migration{t: t, out: reply.Writer{Proto: reply.RESP2}}
	if errReply := m.parse(); errReply != "" {
		t.Out.Error(errReply)
		return
	}
	m.run()
	steps := make([]saga.Step, 0, len(m.moved))
	for _, key := range m.moved {
		steps = append(steps, saga.Step{Cmd: t.Find("~drop"), Args: [][]byte{nil, key, []byte("del")}, Key: 1})
	}
	switch {
	case m.errReply != "":
		t.Out.Error(m.errReply)
	case m.conn == nil:
		t.Out.Simple("NOKEY")
	default:
		t.Out.OK()
	}
	t.DoAtPrepare(steps)
}

func (m *migration) parse() reply.Error {
	args := m.t.Args
	m.keys = args[3:4]
	for i := 6; i < len(args); i++ {
		isOption, remaining := func(arg string) bool { return engine.IsKeyword(args[i], arg) }, len(args)-1-i
		switch {
		case isOption("COPY"):
			m.copy = true
		case isOption("REPLACE"):
			m.replace = true
		case isOption("AUTH") && remaining >= 1:
			m.auth = [][]byte{[]byte("AUTH"), args[i+1]}
			i++
		case isOption("AUTH2") && remaining >= 2:
			m.auth = [][]byte{[]byte("AUTH"), args[i+1], args[i+2]}
			i += 2
		case isOption("KEYS"):
			if len(args[3]) > 0 {
				return errMigrateKeys
			}
			// Keep at most two occurrences of each key. The target rejects or replaces the key the second time, and
			// further occurrences would change nothing.
			m.keys = reduceRepeats(args[i+1:], func(int) int { return 2 })
			i = len(args)
		default:
			return reply.ErrSyntax
		}
	}
	timeout, ok := num.ParseInt(args[5])
	if _, isDB := num.ParseInt(args[4]); !ok || !isDB {
		return reply.ErrNotInteger
	}
	m.timeout = time.Duration(min(timeout, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	if timeout <= 0 {
		m.timeout = migrateTimeout
	}
	return ""
}

// run sends all keys that exist. It stops if the connection fails.
func (m *migration) run() {
	defer func() { // An abort unwinds the program.
		if m.conn != nil {
			_ = m.conn.Close()
		}
	}()
	for _, key := range m.keys {
		payload, ttl, exists := dumpPayload(m.t, nil, key)
		if !exists {
			continue
		}
		if m.conn == nil && !m.connect() {
			return
		}
		args := [][]byte{[]byte("RESTORE"), key, num.AppendInt(nil, ttl), payload}
		if m.replace {
			args = append(args, []byte("REPLACE"))
		}
		m.write(args...)
		m.sent = append(m.sent, key)
		if len(m.out.Buf) >= migrateFlushBytes && !m.flush() {
			return
		}
	}
	if m.conn != nil {
		m.flush()
	}
}

func (m *migration) connect() bool {
	conn, err := m.t.Dial(string(m.t.Args[1]), string(m.t.Args[2]), m.timeout)
	if err != nil {
		m.errReply = errMigrateConnect
		return false
	}
	m.conn, m.replies = conn, bufio.NewReader(conn)
	if m.auth != nil {
		m.write(m.auth...)
		m.setupReplies++
	}
	m.write([]byte("SELECT"), m.t.Args[4])
	m.setupReplies++
	return true
}

func (m *migration) write(args ...[]byte) {
	m.out.Array(len(args))
	for _, arg := range args {
		m.out.Bulk(arg)
	}
}

// flush sends the buffered commands and reads their replies. It returns false if the connection failed.
func (m *migration) flush() bool {
	_, err := m.conn.Write(m.out.Buf)
	m.out.Buf = m.out.Buf[:0]
	if err != nil {
		return m.fail(errMigrateWrite)
	}
	for ; m.setupReplies > 0; m.setupReplies-- {
		ok, alive := m.readReply()
		if !alive {
			return false
		}
		m.setupFailed = m.setupFailed || !ok
	}
	for _, key := range m.sent {
		ok, alive := m.readReply()
		if !alive {
			return false
		}
		if ok && !m.setupFailed && !m.copy {
			m.moved = append(m.moved, key)
		}
	}
	m.sent = m.sent[:0]
	return true
}

// maxMigrateReplyBytes limits a reply from the target, which is a status or an error.
const maxMigrateReplyBytes = 4 << 10

// readReply reads one reply. alive reports whether a reply arrived, and ok whether it indicates success.
func (m *migration) readReply() (ok, alive bool) {
	v, err := reply.Read(m.replies, maxMigrateReplyBytes)
	if err != nil {
		return false, m.fail(errMigrateRead)
	}
	if !v.IsError() {
		return true, true
	}
	if m.errReply == "" {
		m.errReply = reply.Error("ERR Target instance replied with error: " + string(v.Bulk))
	}
	return false, true
}

func (m *migration) fail(errReply reply.Error) bool {
	if m.errReply == "" {
		m.errReply = errReply
	}
	return false
}
