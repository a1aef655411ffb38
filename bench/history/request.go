package history

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// A request is an operation that has not been sent yet.
type request struct {
	commands  [][]string
	steps     []step
	decode    decoder // applies to the reply to the last command
	guards    []*Op   // see Op.guards
	dependsOn string  // see Op.dependsOn
	mayFail   bool    // decode accepts an error, which a script must therefore catch
}

// A decoder stores what a reply shows in the steps of its request. It reports whether the reply has the right shape.
type decoder func(reply client.Value, steps []step) bool

// command returns a request for a single command with a single step.
func command(s step, decode func(client.Value, *step) bool, args ...string) request {
	return request{commands: [][]string{args}, steps: []step{s}, decode: func(v client.Value, steps []step) bool {
		steps[0].observed = true
		return decode(v, &steps[0])
	}}
}

// plain returns a request whose reply tells the checker nothing, and must be of the given kind.
func plain(kind byte, args ...string) request {
	return request{commands: [][]string{args}, decode: func(v client.Value, _ []step) bool { return v.Kind == kind }}
}

// orFailsWith also accepts an error that contains text. That error shows what the given reads say, so they then replace
// the request's steps.
func (r request) orFailsWith(text string, reads ...step) request {
	decode := r.decode
	r.mayFail = true
	r.decode = func(v client.Value, steps []step) bool {
		if !isErrorWith(v, text) {
			return decode(v, steps)
		}
		for i := range steps {
			steps[i] = reads[i]
			steps[i].observed = true
		}
		return true
	}
	return r
}

func isErrorWith(v client.Value, text string) bool {
	return v.Kind == client.Error && strings.Contains(string(v.Text), text)
}

func appendTo(key, value string) request {
	return command(step{kind: stepAppend, key: key, value: value, push: true}, decodeCount, "RPUSH", key, value)
}

func readList(key string) request {
	return command(step{kind: stepRead, key: key}, decodeValues, "LRANGE", key, "0", "-1")
}

// insertInto appends to an array. The reply is the index of the new element, which is one less than the new length.
func insertInto(key, value string) request {
	return command(step{kind: stepAppend, key: key, value: value}, func(v client.Value, s *step) bool {
		ok := decodeCount(v, s)
		s.version++
		return ok
	}, "ARINSERT", key, value)
}

// readArray reads backward from the insert index, so it also notices if that disagrees with the elements.
func readArray(key string) request {
	return command(step{kind: stepRead, key: key}, decodeValues, "ARLASTITEMS", key, strconv.Itoa(math.MaxInt32))
}

func readLast(key string) request {
	return command(step{kind: stepLast, key: key}, decodeValue, "LINDEX", key, "-1")
}

func readLength(key string) request {
	return command(step{kind: stepLength, key: key}, decodeCount, "LLEN", key)
}

func decodeCount(v client.Value, s *step) bool {
	n, err := strconv.Atoi(string(v.Text))
	s.version = n
	return v.Kind == client.Int && err == nil && n >= 0
}

func decodeValue(v client.Value, s *step) bool {
	s.value = string(v.Text)
	return v.Kind == client.Bulk || v.Nil
}

func decodeValues(v client.Value, s *step) bool {
	for _, e := range v.Elems {
		if e.Kind != client.Bulk || e.Nil {
			return false
		}
		s.values = append(s.values, string(e.Text))
	}
	return v.Kind == client.Array && !v.Nil
}

// combine returns a request without commands, whose reply is an array of the replies to parts.
func combine(parts []request) request {
	var r request
	for _, p := range parts {
		r.steps = append(r.steps, p.steps...)
		if p.dependsOn != "" {
			r.dependsOn = p.dependsOn
		}
	}
	r.decode = func(v client.Value, steps []step) bool {
		if v.Kind != client.Array || len(v.Elems) != len(parts) {
			return false
		}
		for i, p := range parts {
			if !p.decode(v.Elems[i], steps[:len(p.steps)]) {
				return false
			}
			steps = steps[len(p.steps):]
		}
		return true
	}
	return r
}

// multi returns a MULTI/EXEC block of single commands.
func multi(parts ...request) request {
	r := combine(parts)
	r.commands = [][]string{{"MULTI"}}
	for _, p := range parts {
		r.commands = append(r.commands, p.commands[0])
	}
	r.commands = append(r.commands, []string{"EXEC"})
	return r
}

// guardedBy adds reads that were made under WATCH to a transaction. If the transaction commits, the keys have not
// changed since, so the reads count as its first steps.
func (r request) guardedBy(ops []*Op) request {
	var reads []step
	for _, op := range ops {
		reads = append(reads, op.steps...)
	}
	decode := r.decode
	r.guards, r.steps = ops, slices.Concat(reads, r.steps)
	r.decode = func(v client.Value, steps []step) bool { return decode(v, steps[len(reads):]) }
	return r
}

// A scriptStyle selects among the ways to write a script, which the server executes differently.
type scriptStyle struct {
	computedKeys  bool // the script builds its keys from ARGV, so the server cannot lock them in advance
	declareFirst  bool // the first key is declared even so, and the script may then turn out to need another node
	discardWrites bool // the script ignores the replies to its writes, so the server may postpone them
}

// script returns an EVAL that runs single commands, whose first argument, if any, is their key.
func script(style scriptStyle, parts ...request) request {
	var body, results, keys, argv []string
	argument := func(value string) string {
		argv = append(argv, value)
		return fmt.Sprintf("ARGV[%d]", len(argv))
	}
	parts = slices.Clone(parts)
	for i, p := range parts {
		args := p.commands[0]
		call := []string{"'" + args[0] + "'"}
		for position, arg := range args[1:] {
			switch {
			case position > 0:
				call = append(call, argument(arg))
			case style.computedKeys && (len(keys) > 0 || !style.declareFirst):
				call = append(call, argument(arg[:1])+".."+argument(arg[1:]))
			default:
				keys = append(keys, arg)
				call = append(call, fmt.Sprintf("KEYS[%d]", len(keys)))
			}
		}
		function := "redis.call("
		if p.mayFail {
			function = "redis.pcall("
		}
		statement, result := function+strings.Join(call, ",")+")", "0"
		if style.discardWrites && (len(p.steps) == 0 || p.steps[0].writes()) {
			parts[i].decode = func(v client.Value, _ []step) bool { return v.Kind == client.Int }
		} else {
			result = fmt.Sprintf("r%d", i)
			statement = "local " + result + "=" + statement
		}
		body, results = append(body, statement), append(results, result)
	}
	source := strings.Join(body, " ") + " return {" + strings.Join(results, ",") + "}"
	r := combine(parts)
	r.commands = [][]string{slices.Concat([]string{"EVAL", source, strconv.Itoa(len(keys))}, keys, argv)}
	return r
}

// errorCode returns the first word of an error.
func errorCode(text string) string {
	code, _, _ := strings.Cut(text, " ")
	return code
}

// documentedErrors is the table "Errors that a client must handle" in docs/guarantees.md. It omits the ERR replies,
// because no fault should cause them.
var documentedErrors = map[string]Outcome{
	"CLUSTERDOWN": NotExecuted,
	"LOADING":     NotExecuted,
	"EXECABORT":   NotExecuted,
	"UNKNOWN":     Unknown,
}

// classify sets the outcome of an operation that has all its replies, and decodes them if it is done.
func classify(op *Op, decode decoder) {
	last := op.Replies[len(op.Replies)-1]
	if problem := checkQueuing(op.Replies[:len(op.Replies)-1]); problem != "" {
		op.Outcome, op.Error = Invalid, problem
		return
	}
	if last.Kind == client.Error {
		op.Error = string(last.Text)
	}
	steps := slices.Clone(op.steps)
	switch outcome, documented := documentedErrors[errorCode(op.Error)]; {
	case documented:
		op.Outcome = outcome
	case last.Nil && op.Commands[0][0] == "MULTI":
		op.Outcome = NotExecuted
	case decode(last, steps):
		op.Outcome, op.steps = Done, steps
	default:
		op.Outcome = Invalid
	}
}

// checkQueuing describes the first invalid reply to MULTI or to a queued command, or returns "" if there is none.
func checkQueuing(replies []client.Value) string {
	want := "OK"
	for _, v := range replies {
		switch text := string(v.Text); {
		case v.Kind == client.Error && documentedErrors[errorCode(text)] != NotExecuted:
			return text
		case v.Kind != client.Error && text != want:
			return fmt.Sprintf("got %s instead of %s", formatReply(v), want)
		}
		want = "QUEUED"
	}
	return ""
}
