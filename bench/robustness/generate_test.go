package robustness

import "strconv"

// keysByType lists the indexes of the keys that usually hold each type. Commands therefore mostly find the right type,
// and occasionally the wrong one.
var keysByType = map[byte][]int{stringType: {0, 1}, listType: {2, 3}, setType: {4, 5}}

// commandGrammar lists the commands used in histories. Listing a command more than once makes it more likely.
var commandGrammar = []struct {
	name  string
	types byte   // type of the keys
	keys  [2]int // minimum and maximum number of keys
	args  func(c *historyClient, keys int) []string
}{
	{"GET", stringType, [2]int{1, 1}, noArgs},
	{"GET", stringType, [2]int{1, 1}, noArgs},
	{"SET", stringType, [2]int{1, 1}, newValues},
	{"INCR", stringType, [2]int{1, 1}, noArgs},
	{"APPEND", stringType, [2]int{1, 1}, randomDigit},
	{"MGET", stringType, [2]int{2, 6}, noArgs},
	{"MGET", stringType, [2]int{2, 6}, noArgs},
	{"MSET", stringType, [2]int{2, 2}, newValues},
	{"MSET", stringType, [2]int{2, 2}, newValues},
	{"MSETNX", stringType, [2]int{2, 2}, newValues},
	{"DEL", stringType, [2]int{1, 2}, noArgs},
	{"EXISTS", stringType, [2]int{1, 6}, noArgs},
	{"RENAME", stringType, [2]int{2, 2}, noArgs},
	{"LPUSH", listType, [2]int{1, 1}, oneValue},
	{"LPUSH", listType, [2]int{1, 1}, oneValue},
	{"RPOP", listType, [2]int{1, 1}, noArgs},
	{"LRANGE", listType, [2]int{1, 1}, wholeRange},
	{"LMOVE", listType, [2]int{2, 2}, tailToHead},
	{"LMOVE", listType, [2]int{2, 2}, tailToHead},
	{"RENAME", listType, [2]int{2, 2}, noArgs},
	{"SADD", setType, [2]int{1, 1}, randomMember},
	{"SADD", setType, [2]int{1, 1}, randomMember},
	{"SADD", setType, [2]int{1, 1}, randomMember},
	{"SADD", setType, [2]int{1, 1}, randomMember},
	{"SREM", setType, [2]int{1, 1}, randomMember},
	{"SMEMBERS", setType, [2]int{1, 1}, noArgs},
	{"SMOVE", setType, [2]int{2, 2}, randomMember},
	{"SMOVE", setType, [2]int{2, 2}, randomMember},
	{"SINTERSTORE", setType, [2]int{2, 3}, noArgs},
	{"SUNION", setType, [2]int{2, 2}, noArgs},
	{"DEL", setType, [2]int{1, 2}, noArgs},
}

func noArgs(*historyClient, int) []string { return nil }

func wholeRange(*historyClient, int) []string { return []string{"0", "-1"} }

func tailToHead(*historyClient, int) []string { return []string{"RIGHT", "LEFT"} }

func oneValue(c *historyClient, _ int) []string { return newValues(c, 1) }

func randomDigit(c *historyClient, _ int) []string { return []string{strconv.Itoa(1 + c.rand.IntN(9))} }

// newValues returns integers that no other write uses, so that a reply identifies the write that it observed.
func newValues(c *historyClient, keys int) []string {
	args := make([]string, keys)
	for i := range args {
		c.valueCount++
		args[i] = strconv.Itoa(10000*(c.id+1) + 10*c.valueCount)
	}
	return args
}

func randomMember(c *historyClient, _ int) []string {
	return []string{string(rune('a' + c.rand.IntN(5)))}
}

func (c *historyClient) command() command {
	g := commandGrammar[c.rand.IntN(len(commandGrammar))]
	n := g.keys[0] + c.rand.IntN(g.keys[1]-g.keys[0]+1)
	typedKeys := keysByType[g.types]
	keys := make([]int, n)
	for i, j := range c.rand.Perm(max(n, len(typedKeys)))[:n] {
		switch {
		case n > len(typedKeys) || c.rand.IntN(25) == 0:
			keys[i] = c.rand.IntN(historyKeys)
		default:
			keys[i] = typedKeys[j]
		}
	}
	return command{name: g.name, keys: keys, args: g.args(c, n)}
}

func (c *historyClient) commands(n int) []command {
	all := make([]command, n)
	for i := range all {
		all[i] = c.command()
	}
	return all
}

func (c *historyClient) randomKeys(n int) []int { return c.rand.Perm(historyKeys)[:n] }

// operation generates a random operation that does not use WATCH.
func (c *historyClient) operation() operation {
	o := operation{client: c.id}
	switch c.rand.IntN(12) {
	case 0, 1:
		o.kind, o.commands = multiExec, c.commands(2+c.rand.IntN(3))
	case 2:
		o.kind, o.commands = declaredKeys, c.commands(1+c.rand.IntN(3))
	case 3:
		o.kind, o.commands = computedKeys, c.commands(1+c.rand.IntN(3))
	case 4:
		o.kind, o.commands = dependentKey, []command{{name: "APPEND", keys: []int{0, 1, 0}, args: randomDigit(c, 1)}}
	default:
		o.commands = c.commands(1)
	}
	return o
}
