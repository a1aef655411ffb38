package robustness

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
)

const (
	historyKeys    = 6
	historyClients = 8
)

// state is everything that the clients of a history can observe: the key values and each client's watched keys. It is
// comparable and copyable, as porcupine requires.
//
// A value is encoded as a type byte followed by its elements, each terminated by a zero byte. For example, "" is a
// missing key, "s12\x00" is a string, "lb\x00a\x00" is a list in head-to-tail order, and "Sa\x00b\x00" is a set with
// sorted members.
type state struct {
	values [historyKeys]string
	watch  [historyClients]watchSet
}

// A watchSet has one bit for each key that a client watches. The watchDirty bit is set once any watched key is
// modified.
type watchSet uint8

const watchDirty watchSet = 1 << 7

const (
	stringType = 's'
	listType   = 'l'
	setType    = 'S'
)

// The model and the clients use these canonical replies. They are the same in RESP2 and RESP3, and distinguish only the
// cases that go-redis distinguishes.
const (
	ok        = "OK"
	null      = "nil"
	wrongType = "!WRONGTYPE Operation against a key holding the wrong kind of value"
	noSuchKey = "!ERR no such key"
	notAnInt  = "!ERR value is not an integer or out of range"
)

func integer(n int) string { return strconv.Itoa(n) }

func array(replies []string) string { return "[" + strings.Join(replies, " ") + "]" }

// A command is one command in a history. Its keys are indexes into the history's keys.
type command struct {
	name string
	keys []int
	args []string
}

// argv returns the command as a client sends it.
func (c command) argv(key func(int) string) []string {
	w := []string{c.name}
	for i, k := range c.keys {
		w = append(w, key(k))
		if c.interleaved() {
			w = append(w, c.args[i])
		}
	}
	if !c.interleaved() {
		w = append(w, c.args...)
	}
	return w
}

func (c command) interleaved() bool { return c.name == "MSET" || c.name == "MSETNX" }

func (c command) String() string {
	return strings.Join(c.argv(func(k int) string { return "k" + integer(k) }), " ")
}

// kind specifies how the commands of an operation are run.
type kind int

const (
	plain        kind = iota // a single command
	multiExec                // MULTI, commands, EXEC
	declaredKeys             // a script that declares its keys
	computedKeys             // a script that computes its key names
	dependentKey             // a script whose second key depends on the value of the first
	watch                    // WATCH on the keys of the first command
)

var kindNames = []string{"", "EXEC ", "EVAL ", "EVAL (computed keys) ", "EVAL (keys from values) ", "WATCH "}

// An operation is a unit that takes effect atomically.
type operation struct {
	client   int
	kind     kind
	commands []command
}

func (o operation) String() string {
	all := make([]string, len(o.commands))
	for i, c := range o.commands {
		all[i] = c.String()
	}
	return fmt.Sprintf("%d: %s%s", o.client, kindNames[o.kind], strings.Join(all, "; "))
}

// model is the sequential specification of a single Redis server.
var model = porcupine.Model{
	Init: func() any { return state{} },
	Step: func(s, input, output any) (bool, any) {
		next := s.(state)
		reply := next.run(input.(operation))
		return reply == output.(string), next
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("%v → %v", input, output) },
	DescribeState:     func(s any) string { return s.(state).String() },
}

func (s state) String() string {
	var b strings.Builder
	for i, v := range s.values {
		if v != "" {
			fmt.Fprintf(&b, "k%d=%c%v ", i, v[0], elements(v))
		}
	}
	return b.String()
}

func (s *state) run(o operation) string {
	switch o.kind {
	case plain:
		return s.do(o.commands[0])
	case watch:
		for _, k := range o.commands[0].keys {
			s.watch[o.client] |= 1 << k
		}
		return ok
	case multiExec:
		aborted := s.watch[o.client]&watchDirty != 0
		s.watch[o.client] = 0
		if aborted {
			return null
		}
	case dependentKey:
		return s.appendToDependentKey(o.commands[0])
	}
	replies := make([]string, len(o.commands))
	for i, c := range o.commands {
		replies[i] = s.do(c)
	}
	return array(replies)
}

// appendToDependentKey appends to one of the command's other keys, chosen by the length of the first key's value.
func (s *state) appendToDependentKey(c command) string {
	v := s.values[c.keys[0]]
	if isWrongType(v, stringType) {
		return wrongType
	}
	targets := c.keys[1:]
	return s.do(command{name: "APPEND", keys: targets[len(text(v))%len(targets):][:1], args: c.args})
}

func (s *state) do(c command) string { return commandModels[c.name](s, c.keys, c.args) }

// set stores v in key k and marks every client that watches k as dirty.
func (s *state) set(k int, v string) {
	s.values[k] = v
	for i, w := range s.watch {
		if w&(1<<k) != 0 {
			s.watch[i] |= watchDirty
		}
	}
}

func isWrongType(v string, want byte) bool { return v != "" && v[0] != want }

func text(v string) string { return strings.Join(elements(v), "") }

func elements(v string) []string {
	if v == "" {
		return nil
	}
	return strings.Split(strings.TrimSuffix(v[1:], "\x00"), "\x00")
}

// value encodes elements for the state. An empty collection is a missing key.
func value(kind byte, elements ...string) string {
	if len(elements) == 0 {
		return ""
	}
	if kind == setType {
		elements = slices.Compact(slices.Sorted(slices.Values(elements)))
	}
	return string(kind) + strings.Join(elements, "\x00") + "\x00"
}

// commandModels maps each command to a function that applies it to the state and returns its reply.
var commandModels = map[string]func(s *state, k []int, args []string) string{
	"GET": func(s *state, k []int, _ []string) string {
		switch v := s.values[k[0]]; {
		case v == "":
			return null
		case v[0] != stringType:
			return wrongType
		default:
			return text(v)
		}
	},
	"SET": func(s *state, k []int, args []string) string {
		s.set(k[0], value(stringType, args[0]))
		return ok
	},
	"INCR": func(s *state, k []int, _ []string) string {
		v := s.values[k[0]]
		if isWrongType(v, stringType) {
			return wrongType
		}
		n := 0
		if v != "" {
			var err error
			// Redis accepts an integer only in canonical form.
			if n, err = strconv.Atoi(text(v)); err != nil || integer(n) != text(v) {
				return notAnInt
			}
		}
		s.set(k[0], value(stringType, integer(n+1)))
		return integer(n + 1)
	},
	"APPEND": func(s *state, k []int, args []string) string {
		v := s.values[k[0]]
		if isWrongType(v, stringType) {
			return wrongType
		}
		longer := text(v) + args[0]
		s.set(k[0], value(stringType, longer))
		return integer(len(longer))
	},
	"DEL": func(s *state, k []int, _ []string) string {
		n := 0
		for _, key := range k {
			if s.values[key] != "" {
				s.set(key, "")
				n++
			}
		}
		return integer(n)
	},
	"EXISTS": func(s *state, k []int, _ []string) string {
		n := 0
		for _, key := range k {
			if s.values[key] != "" {
				n++
			}
		}
		return integer(n)
	},
	"MGET": func(s *state, k []int, _ []string) string {
		replies := make([]string, len(k))
		for i, key := range k {
			replies[i] = null
			if v := s.values[key]; v != "" && v[0] == stringType {
				replies[i] = text(v)
			}
		}
		return array(replies)
	},
	"MSET": func(s *state, k []int, args []string) string {
		for i, key := range k {
			s.set(key, value(stringType, args[i]))
		}
		return ok
	},
	"MSETNX": func(s *state, k []int, args []string) string {
		for _, key := range k {
			if s.values[key] != "" {
				return "0"
			}
		}
		for i, key := range k {
			s.set(key, value(stringType, args[i]))
		}
		return "1"
	},
	"RENAME": func(s *state, k []int, _ []string) string {
		v := s.values[k[0]]
		if v == "" {
			return noSuchKey
		}
		if k[0] != k[1] {
			s.set(k[0], "")
			s.set(k[1], v)
		}
		return ok
	},
	"LPUSH":       lpush,
	"RPOP":        rpop,
	"LRANGE":      lrange,
	"LMOVE":       lmove,
	"SADD":        sadd,
	"SREM":        srem,
	"SMEMBERS":    sunion,
	"SUNION":      sunion,
	"SMOVE":       smove,
	"SINTERSTORE": sinterstore,
}

func lpush(s *state, k []int, args []string) string {
	v := s.values[k[0]]
	if isWrongType(v, listType) {
		return wrongType
	}
	list := append([]string{args[0]}, elements(v)...)
	s.set(k[0], value(listType, list...))
	return integer(len(list))
}

func rpop(s *state, k []int, _ []string) string {
	v := s.values[k[0]]
	if v == "" {
		return null
	}
	if v[0] != listType {
		return wrongType
	}
	list := elements(v)
	last := len(list) - 1
	s.set(k[0], value(listType, list[:last]...))
	return list[last]
}

func lrange(s *state, k []int, _ []string) string {
	v := s.values[k[0]]
	if isWrongType(v, listType) {
		return wrongType
	}
	return array(elements(v))
}

// lmove moves an element from the tail of the first list to the head of the second.
func lmove(s *state, k []int, _ []string) string {
	from, to := s.values[k[0]], s.values[k[1]]
	if from == "" {
		return null
	}
	if from[0] != listType || isWrongType(to, listType) {
		return wrongType
	}
	moved := rpop(s, k[:1], nil)
	lpush(s, k[1:], []string{moved})
	return moved
}

func sadd(s *state, k []int, args []string) string {
	v := s.values[k[0]]
	if isWrongType(v, setType) {
		return wrongType
	}
	members := elements(v)
	if slices.Contains(members, args[0]) {
		return "0"
	}
	s.set(k[0], value(setType, append(members, args[0])...))
	return "1"
}

func srem(s *state, k []int, args []string) string {
	v := s.values[k[0]]
	if isWrongType(v, setType) {
		return wrongType
	}
	members := elements(v)
	i := slices.Index(members, args[0])
	if i < 0 {
		return "0"
	}
	s.set(k[0], value(setType, slices.Delete(members, i, i+1)...))
	return "1"
}

func sunion(s *state, k []int, _ []string) string {
	var all []string
	for _, key := range k {
		if isWrongType(s.values[key], setType) {
			return wrongType
		}
		all = append(all, elements(s.values[key])...)
	}
	return array(elements(value(setType, all...)))
}

func smove(s *state, k []int, args []string) string {
	from, to := s.values[k[0]], s.values[k[1]]
	switch {
	case from == "":
		return "0"
	case from[0] != setType || isWrongType(to, setType):
		return wrongType
	case k[0] == k[1] && slices.Contains(elements(from), args[0]):
		return "1"
	case k[0] == k[1] || srem(s, k[:1], args) == "0":
		return "0"
	}
	sadd(s, k[1:], args)
	return "1"
}

func sinterstore(s *state, k []int, _ []string) string {
	for _, key := range k[1:] {
		if isWrongType(s.values[key], setType) {
			return wrongType
		}
	}
	both := elements(s.values[k[1]])
	for _, key := range k[2:] {
		other := elements(s.values[key])
		both = slices.DeleteFunc(both, func(m string) bool { return !slices.Contains(other, m) })
	}
	if len(both) > 0 || s.values[k[0]] != "" {
		s.set(k[0], value(setType, both...))
	}
	return integer(len(both))
}

// TestModelRejectsIllegalHistories checks that the model can fail, by giving it histories that Redis could not produce.
func TestModelRejectsIllegalHistories(t *testing.T) {
	set := func(k int, v string) command { return command{name: "SET", keys: []int{k}, args: []string{v}} }
	mset := command{name: "MSET", keys: []int{0, 1}, args: []string{"a", "a"}}
	get := func(k int) command { return command{name: "GET", keys: []int{k}} }
	mget := command{name: "MGET", keys: []int{0, 1}}
	type event struct {
		operation
		call, returned int64
		reply          string
	}
	op := func(client int, call, returned int64, reply string, k kind, c ...command) event {
		return event{operation{client, k, c}, call, returned, reply}
	}
	for _, h := range []struct {
		name   string
		events []event
		want   porcupine.CheckResult
	}{
		{"in order", []event{op(0, 1, 2, ok, plain, set(0, "a")), op(1, 3, 4, "a", plain, get(0))}, porcupine.Ok},
		{"stale read", []event{op(0, 1, 2, ok, plain, set(0, "a")), op(1, 3, 4, null, plain, get(0))},
			porcupine.Illegal},
		{"partial MSET", []event{op(0, 1, 9, ok, plain, mset), op(1, 2, 3, "[a nil]", plain, mget)}, porcupine.Illegal},
		{"MSET that is visible and then disappears", []event{
			op(0, 1, 9, ok, plain, mset), op(1, 2, 3, "[a a]", plain, mget), op(1, 4, 5, null, plain, get(1)),
		}, porcupine.Illegal},
		{"partial EXEC", []event{
			op(0, 1, 9, "[OK OK]", multiExec, set(0, "a"), set(1, "a")), op(1, 2, 3, "a", plain, get(0)),
			op(1, 4, 5, null, plain, get(1)),
		}, porcupine.Illegal},
		{"EXEC after a watched key was touched", []event{
			op(0, 1, 2, ok, watch, get(0)), op(1, 3, 4, ok, plain, set(0, "a")),
			op(0, 5, 6, "[OK]", multiExec, set(1, "a")),
		}, porcupine.Illegal},
		{"EXEC aborted by a touched key", []event{
			op(0, 1, 2, ok, watch, get(0)), op(1, 3, 4, ok, plain, set(0, "a")),
			op(0, 5, 6, null, multiExec, set(1, "a")),
		}, porcupine.Ok},
		{"EXEC aborted without a conflict", []event{
			op(0, 1, 2, ok, watch, get(0)), op(1, 3, 4, ok, plain, set(1, "a")),
			op(0, 5, 6, null, multiExec, set(1, "a")),
		}, porcupine.Illegal},
	} {
		var history []porcupine.Operation
		for _, e := range h.events {
			history = append(history, porcupine.Operation{
				ClientId: e.client, Input: e.operation, Call: e.call, Output: e.reply, Return: e.returned,
			})
		}
		if got := porcupine.CheckOperationsTimeout(model, history, waitTimeout); got != h.want {
			t.Errorf("%s: %s, want %s", h.name, got, h.want)
		}
	}
}
