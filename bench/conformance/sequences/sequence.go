package sequences

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// A Call is a command or transaction that a client sends to one node.
type Call struct {
	Args  []string
	Keys  []string
	Inner []Call // the commands of a transaction, in which case Args is empty
	Mode  SendMode
	Node  int
}

// SendMode specifies how a command is sent.
type SendMode int

// Send modes.
const (
	Plain            SendMode = iota
	ScriptDeclared            // called from a script that declares its keys
	ScriptUndeclared          // called from a script that does not declare its keys
)

// script is a Lua script that runs the command passed in ARGV.
const script = "return redis.call(unpack(ARGV))"

// A Sequence is the list of calls generated from one seed.
type Sequence struct {
	Seed  uint64
	Setup [][2]string // settings that differ from Redis's defaults
	Calls []Call
}

// defaults holds Redis's default for every setting used in setups.
var defaults = [][2]string{{"hash-max-listpack-entries", "512"}, {"hash-max-listpack-value", "64"},
	{"zset-max-listpack-entries", "128"},
	{"zset-max-listpack-value", "64"}, {"set-max-intset-entries", "512"}, {"list-max-listpack-size", "-2"},
	{"set-max-listpack-entries", "128"}, {"set-max-listpack-value", "64"},
	{"stream-node-max-entries", "100"}, {"stream-node-max-bytes", "4096"}, {"hll-sparse-max-bytes", "3000"}}

// setups lists the configurations that sequences run with. All but the first lower the limits on collection length or
// element size, so that collections change their encoding early.
var setups = [][][2]string{
	nil,
	{{"hash-max-listpack-entries", "4"}, {"zset-max-listpack-entries", "4"}, {"set-max-intset-entries", "4"},
		{"list-max-listpack-size", "4"}, {"set-max-listpack-entries", "4"},
		{"stream-node-max-entries", "4"}, {"hll-sparse-max-bytes", "40"}},
	{{"hash-max-listpack-value", "8"}, {"zset-max-listpack-value", "8"}, {"list-max-listpack-size", "-1"},
		{"set-max-listpack-value", "8"}, {"stream-node-max-bytes", "100"}},
}

// seedsPerSetup is the number of consecutive seeds that share a setup, because reconfiguring a cluster is slow compared
// with a command.
const seedsPerSetup = 50

// Generate returns the sequence for seed. It has at least length calls, spread over the given number of nodes.
func Generate(g Grammar, payloads []string, seed uint64, length, nodes int) Sequence {
	gen := &generator{r: rand.New(rand.NewPCG(seed, 1)), grammar: g, payloads: payloads, lastID: 1}
	seq := Sequence{Seed: seed, Setup: setups[seed/seedsPerSetup%uint64(len(setups))]}
	gen.defaultConfig = seq.Setup == nil
	gen.chooseFocus()
	seq.Calls = gen.populate()
	node := 0
	for len(seq.Calls) < length {
		if gen.chance(0.1) {
			node = gen.r.IntN(nodes)
		}
		call := gen.next()
		switch {
		case isNondeterministic(call.Args):
		case gen.chance(0.02):
			call = gen.transaction(call)
		case gen.chance(0.03):
			call.Mode = ScriptDeclared
		case gen.chance(0.03):
			call.Mode = ScriptUndeclared
		}
		call.Node = node
		seq.Calls = append(seq.Calls, call)
	}
	return seq
}

func (g *generator) transaction(first Call) Call {
	txn := Call{Inner: []Call{first}}
	for g.chance(0.8) && len(txn.Inner) < 12 {
		if call := g.next(); !isNondeterministic(call.Args) {
			txn.Inner = append(txn.Inner, call)
		}
	}
	return txn
}

// Lines returns the commands that a client sends for the call.
func (c *Call) Lines() [][]string {
	switch {
	case c.Inner != nil:
		out := [][]string{{"MULTI"}}
		for i := range c.Inner {
			out = append(out, c.Inner[i].Args)
		}
		return append(out, []string{"EXEC"})
	case c.Mode == ScriptDeclared:
		return [][]string{slices.Concat([]string{"EVAL", script, fmt.Sprint(len(c.Keys))}, c.Keys, c.Args)}
	case c.Mode == ScriptUndeclared:
		return [][]string{slices.Concat([]string{"EVAL", script, "0"}, c.Args)}
	}
	return [][]string{c.Args}
}

// String formats the call as case file lines, which redis-cli also accepts.
func (c *Call) String() string {
	var out []string
	for _, line := range c.Lines() {
		out = append(out, FormatCommand(line))
	}
	return strings.Join(out, "\n")
}

// FormatCommand formats a command with redis-cli's quoting.
func FormatCommand(args []string) string {
	quoted := make([]string, len(args))
	for i, arg := range args {
		if quoted[i] = arg; arg == "" || strings.ContainsFunc(arg, func(r rune) bool {
			return r <= ' ' || r > '~' || strings.ContainsRune(`"'\%$`, r)
		}) {
			quoted[i] = quote(arg)
		}
	}
	if quoted[0] == args[0] && strings.ToUpper(args[0]) != args[0] {
		quoted[0] = `"` + args[0] + `"` // an unquoted lower-case word is a directive in a case file
	}
	return strings.Join(quoted, " ")
}

func quote(arg string) string {
	var b strings.Builder
	b.WriteByte('"')
	for i := range len(arg) {
		switch c := arg[i]; {
		case c == '"' || c == '\\':
			b.WriteByte('\\')
			b.WriteByte(c)
		case c < ' ' || c > '~':
			fmt.Fprintf(&b, `\x%02x`, c)
		default:
			b.WriteByte(c)
		}
	}
	b.WriteByte('"')
	return b.String()
}
