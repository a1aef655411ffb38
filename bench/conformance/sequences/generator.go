package sequences

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// A generator generates the commands of one sequence.
type generator struct {
	r        *rand.Rand
	grammar  Grammar
	payloads []string // valid and invalid DUMP payloads

	expiryCount, lastID int
	ids                 []string // stream entry IDs, in the order of creation

	cumulativeWeights []float64 // running total of the weights of the grammar's commands
	keysPerFamily     int       // number of keys in each family
	defaultConfig     bool      // the sequence uses Redis's default configuration

	draft
}

// A draft is the command being generated.
type draft struct {
	command  *Command
	args     []string
	keys     []string
	keyCount int    // number of keys, if the command takes several
	family   string // family of the command's keys
}

func pick[T any](m *generator, list []T) T { return list[m.r.IntN(len(list))] }

func (m *generator) chance(p float64) bool { return m.r.Float64() < p }

// excludedCommands are never generated, because they need another server, block forever, or have a server-specific
// reply.
var excludedCommands = map[string]bool{
	"migrate": true, "wait": true, "object help": true, "xgroup help": true, "xinfo help": true, "pfselftest": true,
	"object freq": true, // fails unless an LFU policy is set
}

// mayBlock reports whether c can block, which makes it much slower than other commands.
func mayBlock(c *Command) bool {
	return slices.ContainsFunc(c.Args, func(a Arg) bool { return a.Name == "timeout" })
}

// families maps a command group to the prefix of the keys that it usually operates on. Prefix g is for geospatial
// sorted sets. The additional prefix y is for sorted sets in which all scores are 0, because only those have a
// lexicographic order.
var families = map[string]string{"string": "s", "bitmap": "s", "list": "l", "set": "t", "sorted-set": "z", "hash": "h",
	"geo": "g", "hyperloglog": "p", "stream": "x"}

// creatingCommands create keys, and destructiveCommands remove data that other commands need.
var (
	creatingCommands = split("set setrange setbit mset rpush lpush sadd hset zadd zincrby geoadd pfadd xadd " +
		"xgroup~create xreadgroup")
	destructiveCommands = split("del unlink getdel move rename renamenx expire pexpire expireat pexpireat getex " +
		"ltrim xgroup~destroy spop zremrangebyrank restore")
)

func listContains(list []string, c *Command) bool {
	return slices.Contains(list, strings.ReplaceAll(c.Name, " ", "~"))
}

// chooseFocus picks the number of keys and the one to three command groups that the sequence concentrates on.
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

// next generates a random command.
func (m *generator) next() Call {
	at := m.r.Float64() * m.cumulativeWeights[len(m.cumulativeWeights)-1]
	return m.generate(&m.grammar[slices.IndexFunc(m.cumulativeWeights, func(upTo float64) bool { return at < upTo })])
}

// populate generates the initial commands of the sequence, which create most of the keys.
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
		m.family = pick(m, split("l t")) // SORT converts a Redis sorted set to a skiplist regardless of its size
	case m.family == "":
		m.family = pick(m, split("s l t z h g p x"))
	case strings.Contains(m.command.Name, "lex"), m.command.Name == "zadd" && m.chance(0.3),
		m.command.Name == "zrem" && m.chance(0.3):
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
	// Adjacent options may appear in any order.
	for i := 0; i+1 < len(list); i++ {
		if list[i].Optional && list[i+1].Optional && startsWithToken(&list[i]) && startsWithToken(&list[i+1]) &&
			m.chance(0.3) {
			order[i], order[i+1] = order[i+1], order[i]
		}
	}
	for _, i := range order {
		if !list[i].Optional || m.chance(0.3) {
			m.appendArg(&list[i])
		}
	}
}

// startsWithToken reports whether an argument can be identified by a leading token.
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
				chosen = &a.Args[1] // use an explicit ID, because each server would generate a different one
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
		family = "t" // sorted set commands also accept sets as sources
	}
	return family + strconv.Itoa(1+m.r.IntN(m.keysPerFamily))
}

func (m *draft) hasToken(token string) bool {
	return slices.ContainsFunc(m.args, func(w string) bool { return strings.EqualFold(w, token) })
}

func (m *draft) dropToken(token string) {
	m.args = slices.DeleteFunc(m.args, func(w string) bool { return strings.EqualFold(w, token) })
}

// dropOption removes n arguments, starting at token.
func (m *draft) dropOption(token string, n int) {
	if i := slices.Index(m.args, token); i >= 0 {
		m.args = slices.Delete(m.args, i, min(i+n, len(m.args)))
	}
}

// fixUp applies constraints that the grammar does not express: it reconciles dependent arguments and removes those that
// would make the result implementation-defined.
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
			m.args = append(m.args[:1], "s1", "s2") // a copied stream uses the default node size
		}
	case "geosearchstore", "georadius", "georadiusbymember":
		if m.hasToken("STORE") || m.hasToken("STOREDIST") || name == "geosearchstore" {
			m.dropToken("ANY") // ANY makes the result implementation-defined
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

// redirectDistances makes STOREDIST write to a dedicated key, d1, because the last digit of a distance depends on the
// math library.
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

// fixRange gives ZRANGE and ZRANGESTORE bounds that suit their BYSCORE or BYLEX option.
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

// zeroScores rewrites a ZADD so that all members have score 0. It drops the options, because members may look like
// numbers.
func (m *generator) zeroScores() {
	m.args = m.args[:2]
	for range 1 + m.r.IntN(4) {
		m.args = append(m.args, "0", m.draw(members))
	}
}

// fixSort removes STORE and LIMIT if the order is undefined, as it is for equal weights and for unsorted set members.
func (m *generator) fixSort() {
	unsorted := m.hasToken("BY") && (m.keys[0][0] == 't' || m.hasToken("ALPHA"))
	if !unsorted {
		return
	}
	m.dropOption("STORE", 2)
	m.dropOption("LIMIT", 3)
}

// corrupt occasionally makes the command malformed, as a buggy client would.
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

// neverCorrupted lists the commands for which an extra or missing argument could block for a long time, use a lot of
// memory, or make the result implementation-defined.
var neverCorrupted = map[string]bool{"blpop": true, "brpop": true, "bzpopmin": true, "bzpopmax": true, "blmove": true,
	"brpoplpush": true,
	"blmpop":     true, "bzmpop": true, "xread": true, "xreadgroup": true, "sort": true, "srandmember": true,
	"hrandfield":  true,
	"zrandmember": true, "setbit": true, "setrange": true, "bitfield": true, "xadd": true, "zrange": true,
	"zrangestore": true,
	"expire":      true, "pexpire": true, "expireat": true, "pexpireat": true, "setex": true, "psetex": true,
	"set":     true,
	"getex":   true,
	"restore": true, "geosearchstore": true, "georadius": true, "georadiusbymember": true, "spop": true, "xclaim": true,
	"xautoclaim": true}
