package json_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
)

// generator makes random commands on the key "k". It uses few names, so that paths often match.
type generator struct{ *rand.Rand }

func newGenerator(seed uint64) generator { return generator{rand.New(rand.NewPCG(seed, 1))} }

func (g generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g generator) name() string { return g.pick("a", "b", "c", "d") }

func (g generator) index() string { return fmt.Sprint(g.IntN(8) - 3) }

func (g generator) join(least, most int, separator string, item func() string) string {
	items := make([]string, least+g.IntN(most-least+1))
	for i := range items {
		items[i] = item()
	}
	return strings.Join(items, separator)
}

// scalar avoids the floats that fit in 32 bits, because RedisJSON narrows an array of those and then rounds its sums.
func (g generator) scalar() string {
	return g.pick("null", "true", "false", "0", "1", "2", "-70", "0.1", "-2.7", `""`, `"x"`, `"xy"`)
}

func (g generator) value(depth int) string {
	switch kind := g.IntN(5); {
	case depth == 0 || kind == 0:
		return g.scalar()
	case kind <= 2:
		elements := g.join(0, 4, ",", func() string { return g.value(depth - 1) })
		if _, err := strconv.ParseFloat(elements, 64); err == nil {
			elements += ",1" // RedisJSON 8.8 can crash if it must replace the only number of an array.
		}
		return "[" + elements + "]"
	}
	return "{" + g.join(0, 5, ",", func() string { return `"` + g.name() + `":` + g.value(depth-1) }) + "}"
}

func (g generator) condition() string {
	operand := "@" + g.pick("", "."+g.name(), "[0]", ".*")
	if g.IntN(4) == 0 {
		return operand
	}
	return operand + g.pick("==", "!=", "<", "<=", ">", ">=", "=~") + g.scalar()
}

func (g generator) step() string {
	switch g.IntN(12) {
	case 0:
		return g.pick(".*", "[*]")
	case 1:
		return ".." + g.pick(g.name(), "*", "[0]")
	case 2, 3:
		return "[" + g.index() + "]"
	case 4:
		return "[" + g.pick("", g.index()) + ":" + g.pick("", g.index()) + g.pick("", ":2") + "]"
	case 5:
		return g.pick(`["b","a"]`, `['c']`)
	case 6:
		return "[?(" + g.join(1, 3, g.pick("&&", "||"), g.condition) + ")]"
	}
	return "." + g.name()
}

func (g generator) path() string {
	if path := g.pick("$", "$", "") + g.join(0, 2, "", g.step); path != "" {
		return path
	}
	return "."
}

func (g generator) command() []string {
	name, more, _ := strings.Cut(g.pick(
		"SET v", "SET v", "SET v NX", "SET v XX", "MERGE v", "DEL", "CLEAR", "TOGGLE", "NUMINCRBY 3", "NUMMULTBY 0.3",
		`STRAPPEND "z"`, "ARRAPPEND v v", "ARRINSERT i v", "ARRPOP i", "ARRTRIM i i", "GET",
		"GET INDENT _ NEWLINE ; SPACE ~",
		"TYPE", "RESP", "STRLEN", "ARRLEN", "OBJLEN", "OBJKEYS", "ARRINDEX s", "ARRINDEX s i i",
	), " ")
	args := []string{"JSON." + name, "k", g.path()}
	for arg := range strings.FieldsSeq(more) {
		switch arg {
		case "v":
			arg = g.value(2)
		case "s":
			arg = g.scalar()
		case "i":
			arg = g.index()
		}
		args = append(args, arg)
	}
	return args
}

// document returns a command that replaces the whole document.
func (g generator) document() []string { return []string{"JSON.SET", "k", "$", g.value(4)} }
