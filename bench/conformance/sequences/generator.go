package sequences

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// A maker makes the commands of one sequence.
type generator struct {
	r        *rand.Rand
	grammar  Grammar
	payloads []string // what DUMP has answered, and what it never would

	expiryCount, lastID int
	ids                 []string // of entries of streams, in their order

	cumulativeWeights []float64 // of the grammar's commands, added up
	keysPerFamily     int       // how many keys there are of each family
	defaultConfig     bool      // the settings are Redis's

	draft
}

// phrase is the command that is being made.
type draft struct {
	command  *Command
	args     []string
	keys     []string
	keyCount int    // where it takes several
	family   string // of its keys
}

func pick[T any](m *generator, list []T) T { return list[m.r.IntN(len(list))] }

func (m *generator) chance(p float64) bool { return m.r.Float64() < p }

// unmade are commands that need another server, wait for ever, or answer what is each server's own.
var excludedCommands = map[string]bool{
	"migrate": true, "wait": true, "object help": true, "xgroup help": true, "xinfo help": true, "pfselftest": true,
	"object freq": true, // of another policy: an error
}

// waits tells whether a command may block, which takes longer than many others.
func mayBlock(c *Command) bool {
	return slices.ContainsFunc(c.Args, func(a Arg) bool { return a.Name == "timeout" })
}

// families are the first letters of the keys that commands of a group mostly have: y is for sorted sets whose scores are
// all 0, as only those have an order by members, g for those of places.
var families = map[string]string{"string": "s", "bitmap": "s", "list": "l", "set": "t", "sorted-set": "z", "hash": "h",
	"geo": "g", "hyperloglog": "p", "stream": "x"}

// fills are the commands that keys come from, and empties those that remove what others need.
var (
	creatingCommands    = split("set setrange setbit mset rpush lpush sadd hset zadd zincrby geoadd pfadd xadd xgroup~create xreadgroup")
	destructiveCommands = split("del unlink getdel move rename renamenx expire pexpire expireat pexpireat getex ltrim xgroup~destroy spop zremrangebyrank restore")
)

func listContains(list []string, c *Command) bool {
	return slices.Contains(list, strings.ReplaceAll(c.Name, " ", "~"))
}

// choose gives the sequence its subject: few keys, and one to three groups of commands that it is mostly about.
func (m *generator) chooseFocus() {
	m.keysPerFamily = 1 + m.r.IntN(3)
	focus := map[string]bool{}
	for range 1 + m.r.IntN(3) {
		focus[dataGroups[m.r.IntN(len(dataGroups)-1)]] = true
	}
	total := 0.0
	m.cumulativeWeights = make([]float64, len(m.grammar))
	for i := range m.grammar {
		c, weight := &m.grammar[i], 1.0
		if excludedCommands[c.Name] || !slices.Contains(dataGroups, c.Group) {
			weight = 0
		}
		if focus[c.Group] {
			weight *= 15
		}
		switch {
		case listContains(creatingCommands, c):
			weight *= 4
		case listContains(destructiveCommands, c), mayBlock(c):
			weight *= 0.3
		}
		total += weight
		m.cumulativeWeights[i] = total
	}
}

// next makes a command.
func (m *generator) next() Call {
	at := m.r.Float64() * m.cumulativeWeights[len(m.cumulativeWeights)-1]
	return m.generate(&m.grammar[slices.IndexFunc(m.cumulativeWeights, func(upTo float64) bool { return at < upTo })])
}

// fill makes the commands that the sequence begins with: each key is there, mostly.
func (m *generator) populate() (calls []Call) {
	for i := range m.grammar {
		if c := &m.grammar[i]; listContains(creatingCommands, c) && m.chance(0.9) {
			for range m.keysPerFamily {
				calls = append(calls, m.generate(c))
			}
		}
	}
	return calls
}

func (m *generator) generate(c *Command) Call {
	m.command = c
	m.args, m.keys = slices.Clone(m.command.Tokens), nil
	m.keyCount = 1 + m.r.IntN(3)
	m.family = families[m.command.Group]
	switch {
	case strings.HasPrefix(m.command.Name, "sort"):
		m.family = pick(m, split("l t")) // of a sorted set Redis makes a large one, whatever its size
	case m.family == "":
		m.family = pick(m, split("s l t z h g p x"))
	case strings.Contains(m.command.Name, "lex"), m.command.Name == "zadd" && m.chance(0.3), m.command.Name == "zrem" && m.chance(0.3):
		m.family = "y"
	}
	m.appendArgs(m.command.Args)
	m.fixUp()
	m.corrupt()
	return Call{Args: m.args, Keys: m.keys}
}

func (m *generator) appendArgs(list []Arg) {
	order := make([]int, len(list))
	for i := range order {
		order[i] = i
	}
	// Options behind each other may come in any order.
	for i := 0; i+1 < len(list); i++ {
		if list[i].Optional && list[i+1].Optional && startsWithToken(&list[i]) && startsWithToken(&list[i+1]) && m.chance(0.3) {
			order[i], order[i+1] = order[i+1], order[i]
		}
	}
	for _, i := range order {
		if !list[i].Optional || m.chance(0.3) {
			m.appendArg(&list[i])
		}
	}
}

// hasToken tells whether an argument can be told from others by how it begins.
func startsWithToken(a *Arg) bool {
	return a.Token != "" || (a.Type == "oneof" || a.Type == "block") && startsWithToken(&a.Args[0])
}

func (m *generator) appendArg(a *Arg) {
	for i := range m.repetitions(a) {
		if a.Token != "" && (i == 0 || a.MultipleToken) {
			m.args = append(m.args, a.Token)
		}
		switch a.Type {
		case "oneof":
			chosen := &a.Args[m.r.IntN(len(a.Args))]
			if chosen.Token == "*" {
				chosen = &a.Args[1] // an id of our own, as the server's would be another at each
			}
			m.appendArg(chosen)
		case "block":
			m.appendArgs(a.Args)
		case "key":
			key := m.key()
			m.keys = append(m.keys, key)
			m.args = append(m.args, key)
		case "pure-token":
		default:
			m.args = append(m.args, m.value(a))
		}
	}
}

func (m *generator) repetitions(a *Arg) int {
	switch {
	case !a.Multiple:
		return 1
	case a.Type == "key", m.command.Name == "xread", m.command.Name == "xreadgroup":
		return m.keyCount
	case m.chance(0.02):
		return 20 + m.r.IntN(120)
	}
	n := 1
	again := 0.45
	if listContains(creatingCommands, m.command) {
		again = 0.7
	}
	for n < 10 && m.chance(again) {
		n++
	}
	return n
}

func (m *generator) key() string {
	family := m.family
	if m.chance(0.03) {
		family = pick(m, split("s l t h x none"))
	} else if family == "z" && m.chance(0.1) && m.command.Name[0] == 'z' && len(m.keys) > 0 {
		family = "t" // sets are sources of sorted sets, too
	}
	return family + strconv.Itoa(1+m.r.IntN(m.keysPerFamily))
}

func (m *draft) hasToken(token string) bool {
	return slices.ContainsFunc(m.args, func(w string) bool { return strings.EqualFold(w, token) })
}

func (m *draft) dropToken(token string) {
	m.args = slices.DeleteFunc(m.args, func(w string) bool { return strings.EqualFold(w, token) })
}

// dropOption removes an option with its values, n words.
func (m *draft) dropOption(token string, n int) {
	if i := slices.Index(m.args, token); i >= 0 {
		m.args = slices.Delete(m.args, i, min(i+n, len(m.args)))
	}
}

// mend changes what the grammar does not say: arguments that go with others, and what would leave a result to the server.
func (m *generator) fixUp() {
	switch name := m.command.Name; name {
	case "zrange", "zrangestore":
		m.fixRange()
	case "zadd":
		if m.family == "y" {
			m.zeroScores()
		}
	case "copy", "rename", "renamenx":
		if m.family == "x" && !m.defaultConfig {
			m.args = append(m.args[:1], "s1", "s2") // a copy of a stream has nodes of the usual size
		}
	case "geosearchstore", "georadius", "georadiusbymember":
		if m.hasToken("STORE") || m.hasToken("STOREDIST") || name == "geosearchstore" {
			m.dropToken("ANY") // any of them would do
			if m.chance(0.9) {
				m.dropToken("WITHDIST")
				m.dropToken("WITHHASH")
				m.dropToken("WITHCOORD")
			}
		}
		m.redirectDistances()
	case "xadd", "xtrim":
		if m.hasToken("LIMIT") && !m.hasToken("~") && m.chance(0.9) {
			m.dropOption("LIMIT", 2)
		}
	case "xgroup create":
		if m.chance(0.8) && !m.hasToken("MKSTREAM") {
			m.args = append(m.args, "MKSTREAM")
		}
	case "sort", "sort_ro":
		m.fixSort()
	}
}

// mendDistances stores distances at keys of their own, d1 and so on: the last digit is the mathematical library's.
func (m *draft) redirectDistances() {
	i := slices.Index(m.args, "STOREDIST")
	switch {
	case i < 0:
	case m.command.Name == "geosearchstore":
		m.args[1] = "d1"
	case i+1 < len(m.args):
		m.args[i+1] = "d1"
	}
}

// mendRange gives ZRANGE the limits that it is to understand.
func (m *generator) fixRange() {
	at := 2
	if m.command.Name == "zrangestore" {
		at = 3
	}
	from := indexBounds
	switch {
	case m.hasToken("BYSCORE"):
		from = scoreBounds
	case m.hasToken("BYLEX"):
		from = lexBounds
		for i := range m.keys {
			m.keys[i] = "y" + m.keys[i][1:]
			m.args[i+1] = m.keys[i]
		}
	}
	if m.hasToken("LIMIT") && !m.hasToken("BYSCORE") && !m.hasToken("BYLEX") && m.chance(0.9) {
		m.dropOption("LIMIT", 3)
	}
	m.args[at], m.args[at+1] = m.draw(from), m.draw(from)
}

// flatten gives all members of a ZADD the score 0. Members may look like numbers, so options go first.
func (m *generator) zeroScores() {
	m.args = m.args[:2]
	for range 1 + m.r.IntN(4) {
		m.args = append(m.args, "0", m.draw(members))
	}
}

// mendSort: what has the same weight, or comes out of a set unsorted, has no order.
func (m *generator) fixSort() {
	unsorted := m.hasToken("BY") && (m.keys[0][0] == 't' || m.hasToken("ALPHA"))
	if !unsorted {
		return
	}
	m.dropOption("STORE", 2)
	m.dropOption("LIMIT", 3)
}

// spoil makes a command now and then what a client does in error.
func (m *generator) corrupt() {
	first := len(m.command.Tokens)
	if m.chance(0.1) {
		m.args[0] = strings.ToLower(m.args[0])
	}
	if m.chance(0.97) || len(m.args) <= first+1 || m.family == "y" || neverCorrupted[m.command.Name] {
		return
	}
	at := first + 1 + m.r.IntN(len(m.args)-first-1)
	switch m.r.IntN(4) {
	case 0:
		m.args = m.args[:at]
	case 1:
		m.args = slices.Insert(m.args, at, m.args[at])
	case 2:
		m.args = slices.Delete(m.args, at, at+1)
	case 3:
		m.args = append(m.args, pick(m, split("abc NX XX GET COUNT LIMIT WITHSCORES 1 -1")))
	}
}

// unspoilt are commands that with a word more or less would wait for long, take much memory, or leave a result to the server.
var neverCorrupted = map[string]bool{"blpop": true, "brpop": true, "bzpopmin": true, "bzpopmax": true, "blmove": true, "brpoplpush": true,
	"blmpop": true, "bzmpop": true, "xread": true, "xreadgroup": true, "sort": true, "srandmember": true, "hrandfield": true,
	"zrandmember": true, "setbit": true, "setrange": true, "bitfield": true, "xadd": true, "zrange": true, "zrangestore": true,
	"expire": true, "pexpire": true, "expireat": true, "pexpireat": true, "setex": true, "psetex": true, "set": true, "getex": true,
	"restore": true, "geosearchstore": true, "georadius": true, "georadiusbymember": true, "spop": true, "xclaim": true, "xautoclaim": true}
