package script

import (
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/numeric"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	// Version is the Redis version that scripts see.
	Version    = "8.8.0"
	versionNum = 0x08_08_00 // one byte each for the major, minor and patch version

	logWarning = 3 // the highest log level
	replAll    = 3 // REPL_AOF | REPL_REPLICA

	// maxLogMessage is the length to which redis.log truncates a message, as in Redis.
	maxLogMessage = 1023
)

func (m *vm) redisLibrary() *lua.Table {
	s := m.state
	t := s.NewLibrary(lua.Functions{
		"call":          m.redisCall,
		"pcall":         m.redisPcall,
		"error_reply":   redisErrorReply,
		"status_reply":  redisStatusReply,
		"sha1hex":       redisSha1hex,
		"log":           m.redisLog,
		"setresp":       m.redisSetresp,
		"set_repl":      redisSetRepl,
		"acl_check_cmd": m.redisCheckACL,
		"breakpoint":    m.redisBreakpoint,
		"debug":         m.redisDebug,

		"replicate_commands": func(s *lua.State) int { return s.Return(lua.Bool(true)) },
	})
	constants := map[string]int{
		"LOG_DEBUG": 0, "LOG_VERBOSE": 1, "LOG_NOTICE": 2, "LOG_WARNING": logWarning,
		"REPL_NONE": 0, "REPL_AOF": 1, "REPL_SLAVE": 2, "REPL_REPLICA": 2, "REPL_ALL": replAll,
		"REDIS_VERSION_NUM": versionNum,
	}
	for _, name := range slices.Sorted(maps.Keys(constants)) {
		s.Define(t, name, lua.Int(constants[name]))
	}
	s.Define(t, "REDIS_VERSION", lua.String(Version))
	return t
}

// raiseRedisError raises an error table, as the functions of the redis library do.
func raiseRedisError(s *lua.State, text string) { s.Raise(errorTable(s, "ERR "+text)) }

const errReplyArguments = "ERR wrong number or type of arguments"

func redisErrorReply(s *lua.State) int {
	if s.Top() != 1 || !s.Arg(1).IsString() {
		return s.Return(errorTable(s, errReplyArguments))
	}
	s.Scan(len(s.Arg(1).Text()))
	return s.Return(errorTable(s, redisError(strings.TrimPrefix(cString(s.Arg(1).Text()), "-"))))
}

func redisStatusReply(s *lua.State) int {
	if s.Top() != 1 || !s.Arg(1).IsString() {
		return s.Return(errorTable(s, errReplyArguments))
	}
	return s.Return(record(s, fieldOK, s.Arg(1)))
}

func redisSha1hex(s *lua.State) int {
	if s.Top() != 1 {
		raiseRedisError(s, "wrong number of arguments")
	}
	const steps = 64
	text := s.ToString(s.Arg(1)).Bytes()
	s.Work(steps + len(text)/2)
	return s.Return(s.NewString(shaOf(text)))
}

func (m *vm) redisLog(s *lua.State) int {
	if s.Top() < 2 {
		raiseRedisError(s, "redis.log() requires two arguments or more.")
	}
	f, ok := s.ToNumber(s.Arg(1))
	if !ok {
		raiseRedisError(s, "First argument must be a number (log level).")
	}
	level := int(numeric.Truncate(f))
	if level < 0 || level > logWarning {
		raiseRedisError(s, "Invalid log level.")
	}
	if m.engine.opts.Log == nil || m.req.DiscardLog {
		return 0
	}
	var text []byte
	for i := 2; i <= s.Top(); i++ {
		if v := s.ToString(s.Arg(i)); !v.IsNil() {
			if i > 2 {
				text = append(text, ' ')
			}
			text = append(text, v.Text()[:min(len(v.Text()), max(maxLogMessage-len(text), 0))]...)
		}
	}
	const steps = 1024
	s.Work(steps)
	m.engine.opts.Log(level, string(text[:min(len(text), maxLogMessage)]))
	return 0
}

func (m *vm) redisSetresp(s *lua.State) int {
	if s.Top() != 1 {
		raiseRedisError(s, "redis.setresp() requires one argument.")
	}
	f, _ := s.ToNumber(s.Arg(1))
	switch numeric.Truncate(f) {
	case reply.RESP2:
		m.resp = reply.RESP2
	case reply.RESP3:
		m.resp = reply.RESP3
	default:
		raiseRedisError(s, "RESP version must be 2 or 3.")
	}
	return 0
}

// redisSetRepl only validates its argument, because a script's writes are always replicated.
func redisSetRepl(s *lua.State) int {
	if s.Top() != 1 {
		raiseRedisError(s, "redis.set_repl() requires one argument.")
	}
	f, _ := s.ToNumber(s.Arg(1))
	if numeric.Truncate(f)&^replAll != 0 {
		raiseRedisError(s, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	}
	return 0
}

func (m *vm) redisCheckACL(s *lua.State) int {
	args, message := m.arguments(s)
	if message != "" {
		s.Raise(errorTable(s, message))
	}
	verdict := ACLUnknownCommand
	if checker, ok := m.req.Caller.(ACLChecker); ok {
		verdict = checker.CheckACL(args)
	}
	switch verdict {
	case ACLUnknownCommand:
		raiseRedisError(s, "Invalid command passed to redis.acl_check_cmd()")
	case ACLWrongArity:
		raiseRedisError(s, "Wrong number of args for redis.acl_check_cmd()")
	default:
		s.Push(lua.Bool(verdict == ACLAllowed))
	}
	return 1
}
