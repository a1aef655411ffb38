package script

import (
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
	lua "github.com/yuin/gopher-lua"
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

func (m *vm) redisLibrary() *lua.LTable {
	breakpoint, debug := m.debugFunctions()
	t := m.table(library{
		"call":               m.redisCall,
		"pcall":              m.redisPcall,
		"error_reply":        m.redisErrorReply,
		"status_reply":       m.redisStatusReply,
		"sha1hex":            m.redisSha1hex,
		"log":                m.redisLog,
		"setresp":            m.redisSetresp,
		"set_repl":           m.redisSetRepl,
		"acl_check_cmd":      m.redisCheckACL,
		"replicate_commands": m.redisReplicateCommands,
		"breakpoint":         breakpoint,
		"debug":              debug,
	})
	constants := map[string]int{
		"LOG_DEBUG": 0, "LOG_VERBOSE": 1, "LOG_NOTICE": 2, "LOG_WARNING": logWarning,
		"REPL_NONE": 0, "REPL_AOF": 1, "REPL_SLAVE": 2, "REPL_REPLICA": 2, "REPL_ALL": replAll,
		"REDIS_VERSION_NUM": versionNum,
	}
	for _, name := range slices.Sorted(maps.Keys(constants)) {
		t.RawSetString(name, lua.LNumber(constants[name]))
	}
	t.RawSetString("REDIS_VERSION", lua.LString(Version))
	return t
}

// raiseRedisError raises an error table, as the functions of the redis library do.
func (m *vm) raiseRedisError(L *lua.LState, text string) { m.raise(L, m.errorTable("ERR "+text)) }

func (m *vm) redisErrorReply(L *lua.LState) int {
	s, ok := L.Get(1).(lua.LString)
	if L.GetTop() != 1 || !ok {
		L.Push(m.errorTable("ERR wrong number or type of arguments"))
		return 1
	}
	L.Push(m.errorTable(redisError(strings.TrimPrefix(string(s), "-"))))
	return 1
}

func (m *vm) redisStatusReply(L *lua.LState) int {
	s, ok := L.Get(1).(lua.LString)
	if L.GetTop() != 1 || !ok {
		L.Push(m.errorTable("ERR wrong number or type of arguments"))
		return 1
	}
	t := m.L.CreateTable(0, 1)
	t.RawSetString("ok", s)
	L.Push(t)
	return 1
}

func (m *vm) redisSha1hex(L *lua.LState) int {
	if L.GetTop() != 1 {
		m.raiseRedisError(L, "wrong number of arguments")
	}
	s, _ := toText(L.Get(1))
	m.chargeWork(L, len(s)/bytesPerWork)
	L.Push(lua.LString(shaOf(bytesOf(s))))
	return 1
}

func (m *vm) redisLog(L *lua.LState) int {
	if L.GetTop() < 2 {
		m.raiseRedisError(L, "redis.log() requires two arguments or more.")
	}
	f, ok := toNumber(L.Get(1))
	if !ok {
		m.raiseRedisError(L, "First argument must be a number (log level).")
	}
	level := int(truncate(f))
	if level < 0 || level > logWarning {
		m.raiseRedisError(L, "Invalid log level.")
	}
	if m.engine.opts.Log == nil {
		return 0
	}
	var text []byte
	for i := 2; i <= L.GetTop(); i++ {
		if s, ok := toText(L.Get(i)); ok {
			if i > 2 {
				text = append(text, ' ')
			}
			text = append(text, s[:min(len(s), max(maxLogMessage-len(text), 0))]...)
		}
	}
	m.engine.opts.Log(level, string(text[:min(len(text), maxLogMessage)]))
	return 0
}

func (m *vm) redisSetresp(L *lua.LState) int {
	if L.GetTop() != 1 {
		m.raiseRedisError(L, "redis.setresp() requires one argument.")
	}
	f, _ := toNumber(L.Get(1))
	switch truncate(f) {
	case reply.RESP2:
		m.resp = reply.RESP2
	case reply.RESP3:
		m.resp = reply.RESP3
	default:
		m.raiseRedisError(L, "RESP version must be 2 or 3.")
	}
	return 0
}

// redisSetRepl only validates its argument, because a script's writes are always replicated.
func (m *vm) redisSetRepl(L *lua.LState) int {
	if L.GetTop() != 1 {
		m.raiseRedisError(L, "redis.set_repl() requires one argument.")
	}
	f, _ := toNumber(L.Get(1))
	if truncate(f)&^replAll != 0 {
		m.raiseRedisError(L, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	}
	return 0
}

func (m *vm) redisCheckACL(L *lua.LState) int {
	args, message := m.arguments(L)
	if message != "" {
		m.raise(L, m.errorTable(message))
	}
	verdict := ACLUnknownCommand
	if checker, ok := m.req.Caller.(ACLChecker); ok {
		verdict = checker.CheckACL(args)
	}
	switch verdict {
	case ACLUnknownCommand:
		m.raiseRedisError(L, "Invalid command passed to redis.acl_check_cmd()")
	case ACLWrongArity:
		m.raiseRedisError(L, "Wrong number of args for redis.acl_check_cmd()")
	default:
		L.Push(lua.LBool(verdict == ACLAllowed))
	}
	return 1
}

func (m *vm) redisReplicateCommands(L *lua.LState) int {
	L.Push(lua.LTrue)
	return 1
}
