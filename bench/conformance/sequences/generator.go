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

	cumulativeWeights []float64 // running total of the command weights, parallel to grammar
	keysPerFamily     int       // number of keys with each prefix; see families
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

func pick[T any](g *generator, list []T) T { return list[g.r.IntN(len(list))] }

func (g *generator) chance(p float64) bool { return g.r.Float64() < p }

// excludedCommands are never generated, because they need another server, block forever, or have a server-specific
// reply.
var excludedCommands = map[string]bool{
	"migrate": true, "wait": true, "object help": true, "xgroup help": true, "xinfo help": true, "pfselftest": true,
	"object freq": true, // fails unless an LFU policy is set
	"delifeq":     true, // only Valkey has it
	"xidmprecord": true, // an idempotent ID expires at once if its entry has a small ID
	"arinfo":      true, // describes each server's own data structure
}

// mayBlock reports whether c can block, which makes it much slower than other commands.
func mayBlock(c *Command) bool {
	return slices.ContainsFunc(c.Args, func(a Arg) bool { return a.Name == "timeout" })
}

// families maps a command group to its key family, which is the prefix of the keys that the group usually operates on.
// Family g holds geospatial sorted sets. An additional family, y, holds sorted sets whose scores are all 0, because
// lexicographic ranges are defined only for equal scores.
var families = map[string]string{"string": "s", "bitmap": "s", "list": "l", "set": "t", "sorted-set": "z", "hash": "h",
	"geo": "g", "hyperloglog": "p", "stream": "x", "array": "a"}

// creatingCommands create keys, so they are generated more often. destructiveCommands remove data that other commands
// need, so they are generated less often.
var (
	creatingCommands = split("set setrange setbit mset rpush lpush sadd hset zadd zincrby geoadd pfadd xadd " +
		"xgroup~create xreadgroup arset arinsert")
	destructiveCommands = split("del unlink getdel move rename renamenx expire pexpire expireat pexpireat getex " +
		"ltrim xgroup~destroy spop zremrangebyrank restore")
)

func listContains(list []string, c *Command) bool {
	return slices.Contains(list, strings.ReplaceAll(c.Name, " ", "~"))
}

// chooseFocus picks the number of keys and the one to three command groups that the sequence concentrates on.
func (g *generator) chooseFocus() {
	g.keysPerFamily = 1 + g.r.IntN(3)
	focus := map[string]bool{}
	for range 1 + g.r.IntN(3) {
		focus[dataGroups[g.r.IntN(len(dataGroups)-1)]] = true
	}
	total := 0.0
	g.cumulativeWeights = make([]float64, len(g.grammar))
	for i := range g.grammar {
		c, weight := &g.grammar[i], 1.0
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
		g.cumulativeWeights[i] = total
	}
}

// next generates a random command.
func (g *generator) next() Call {
	at := g.r.Float64() * g.cumulativeWeights[len(g.cumulativeWeights)-1]
	return g.generate(&g.grammar[slices.IndexFunc(g.cumulativeWeights, func(upTo float64) bool { return at < upTo })])
}

// populate generates the initial commands of the sequence, which create most of the keys.
func (g *generator) populate() (calls []Call) {
	for i := range g.grammar {
		if c := &g.grammar[i]; listContains(creatingCommands, c) && g.chance(0.9) {
			for range g.keysPerFamily {
				calls = append(calls, g.generate(c))
			}
		}
	}
	return calls
}

func (g *generator) generate(c *Command) Call {
	g.command = c
	g.args, g.keys = slices.Clone(g.command.Tokens), nil
	g.keyCount = 1 + g.r.IntN(3)
	g.family = families[g.command.Group]
	switch {
	case strings.HasPrefix(g.command.Name, "sort"):
		g.family = pick(g, split("l t")) // avoid sorted sets, which Redis's SORT converts to skiplists
	case g.family == "":
		g.family = pick(g, split("s l t z h g p x a"))
	case strings.Contains(g.command.Name, "lex"), g.command.Name == "zadd" && g.chance(0.3),
		g.command.Name == "zrem" && g.chance(0.3):
		g.family = "y"
	}
	g.appendArgs(g.command.Args)
	g.fixUp()
	g.corrupt()
	return Call{Args: g.args, Keys: g.keys}
}

func (g *generator) appendArgs(list []Arg) {
	order := make([]int, len(list))
	for i := range order {
		order[i] = i
	}
	// Adjacent options may appear in any order.
	for i := 0; i+1 < len(list); i++ {
		if list[i].Optional && list[i+1].Optional && startsWithToken(&list[i]) && startsWithToken(&list[i+1]) &&
			g.chance(0.3) {
			order[i], order[i+1] = order[i+1], order[i]
		}
	}
	for _, i := range order {
		if !list[i].Optional || g.chance(0.3) {
			g.appendArg(&list[i])
		}
	}
}

// startsWithToken reports whether an argument can be identified by a leading token.
func startsWithToken(a *Arg) bool {
	return a.Token != "" || (a.Type == "oneof" || a.Type == "block") && startsWithToken(&a.Args[0])
}

func (g *generator) appendArg(a *Arg) {
	for i := range g.repetitions(a) {
		if a.Token != "" && (i == 0 || a.MultipleToken) {
			g.args = append(g.args, a.Token)
		}
		switch a.Type {
		case "oneof":
			chosen := &a.Args[g.r.IntN(len(a.Args))]
			if chosen.Token == "*" {
				chosen = &a.Args[1] // use an explicit ID, because each server would generate a different one
			}
			g.appendArg(chosen)
		case "block":
			g.appendArgs(a.Args)
		case "key":
			key := g.key()
			g.keys = append(g.keys, key)
			g.args = append(g.args, key)
		case "pure-token":
		default:
			g.args = append(g.args, g.value(a))
		}
	}
}

// countedCommands repeat an argument other than a key, and need the number of repetitions elsewhere in the command.
var countedCommands = split("xread xreadgroup msetex xdelex xackdel xnack hexpire hpexpire hexpireat hpexpireat " +
	"httl hpttl hexpiretime hpexpiretime hpersist hgetex hsetex hgetdel")

func (g *generator) repetitions(a *Arg) int {
	switch {
	case !a.Multiple:
		return 1
	case a.Type == "key", slices.Contains(countedCommands, g.command.Name):
		return g.keyCount
	case g.chance(0.02):
		return 20 + g.r.IntN(120)
	}
	n := 1
	repeatChance := 0.45
	if listContains(creatingCommands, g.command) {
		repeatChance = 0.7
	}
	for n < 10 && g.chance(repeatChance) {
		n++
	}
	return n
}

func (g *generator) key() string {
	family := g.family
	if g.chance(0.03) {
		family = pick(g, split("s l t h x none"))
	} else if family == "z" && g.chance(0.1) && g.command.Name[0] == 'z' && len(g.keys) > 0 {
		family = "t" // sorted set commands also accept sets as sources
	}
	return family + strconv.Itoa(1+g.r.IntN(g.keysPerFamily))
}

func (d *draft) hasToken(token string) bool {
	return slices.ContainsFunc(d.args, func(arg string) bool { return strings.EqualFold(arg, token) })
}

func (d *draft) dropToken(token string) {
	d.args = slices.DeleteFunc(d.args, func(arg string) bool { return strings.EqualFold(arg, token) })
}

// dropOption removes n arguments, starting at token.
func (d *draft) dropOption(token string, n int) {
	if i := slices.Index(d.args, token); i >= 0 {
		d.args = slices.Delete(d.args, i, min(i+n, len(d.args)))
	}
}

// fixUp applies constraints that the grammar does not express: it reconciles dependent arguments and removes those that
// would make the result implementation-defined.
func (g *generator) fixUp() {
	switch name := g.command.Name; name {
	case "zrange", "zrangestore":
		g.fixRange()
	case "zadd":
		if g.family == "y" {
			g.zeroScores()
		}
	case "copy", "rename", "renamenx":
		if g.family == "x" && !g.defaultConfig {
			// Avoid streams, because a copied stream uses the default stream node size.
			g.args = append(g.args[:1], "s1", "s2")
		}
	case "geosearchstore", "georadius", "georadiusbymember":
		if g.hasToken("STORE") || g.hasToken("STOREDIST") || name == "geosearchstore" {
			g.dropToken("ANY") // ANY makes the result implementation-defined
			if g.chance(0.9) {
				g.dropToken("WITHDIST")
				g.dropToken("WITHHASH")
				g.dropToken("WITHCOORD")
			}
		}
		g.redirectDistances()
	case "xadd", "xtrim":
		if g.chance(0.9) { // these options require a generated ID
			g.dropOption("IDMP", 3)
			g.dropOption("IDMPAUTO", 2)
		}
		if g.hasToken("LIMIT") && !g.hasToken("~") && g.chance(0.9) {
			g.dropOption("LIMIT", 2)
		}
	case "set":
		if g.hasToken("IFDEQ") || g.hasToken("IFDNE") {
			g.dropToken("GET") // Redis 8.8 would send two replies for a malformed digest
		}
	case "xgroup create":
		if g.chance(0.8) && !g.hasToken("MKSTREAM") {
			g.args = append(g.args, "MKSTREAM")
		}
	case "sort", "sort_ro":
		g.fixSort()
	}
}

// redirectDistances makes STOREDIST write to a dedicated key, d1, because the last digit of a distance depends on the
// math library.
func (d *draft) redirectDistances() {
	i := slices.Index(d.args, "STOREDIST")
	switch {
	case i < 0:
	case d.command.Name == "geosearchstore":
		d.args[1] = "d1"
	case i+1 < len(d.args):
		d.args[i+1] = "d1"
	}
}

// fixRange gives ZRANGE and ZRANGESTORE bounds that suit their BYSCORE or BYLEX option.
func (g *generator) fixRange() {
	at := 2
	if g.command.Name == "zrangestore" {
		at = 3
	}
	bounds := indexBounds
	switch {
	case g.hasToken("BYSCORE"):
		bounds = scoreBounds
	case g.hasToken("BYLEX"):
		bounds = lexBounds
		for i := range g.keys {
			g.keys[i] = "y" + g.keys[i][1:]
			g.args[i+1] = g.keys[i]
		}
	}
	if g.hasToken("LIMIT") && !g.hasToken("BYSCORE") && !g.hasToken("BYLEX") && g.chance(0.9) {
		g.dropOption("LIMIT", 3)
	}
	g.args[at], g.args[at+1] = g.draw(bounds), g.draw(bounds)
}

// zeroScores rewrites a ZADD so that all members have score 0. It generates new members and drops the options, because
// the existing scores cannot be told apart from numeric members.
func (g *generator) zeroScores() {
	g.args = g.args[:2]
	for range 1 + g.r.IntN(4) {
		g.args = append(g.args, "0", g.draw(members))
	}
}

// fixSort removes STORE and LIMIT if the result order is undefined, which happens with equal weights and with unsorted
// set members.
func (g *generator) fixSort() {
	unsorted := g.hasToken("BY") && (g.keys[0][0] == 't' || g.hasToken("ALPHA"))
	if !unsorted {
		return
	}
	g.dropOption("STORE", 2)
	g.dropOption("LIMIT", 3)
}

// corrupt occasionally makes the command malformed, as a buggy client would.
func (g *generator) corrupt() {
	first := len(g.command.Tokens)
	if g.chance(0.1) {
		g.args[0] = strings.ToLower(g.args[0])
	}
	if g.chance(0.97) || len(g.args) <= first+1 || g.family == "y" || neverCorrupted[g.command.Name] {
		return
	}
	at := first + 1 + g.r.IntN(len(g.args)-first-1)
	switch g.r.IntN(4) {
	case 0:
		g.args = g.args[:at]
	case 1:
		g.args = slices.Insert(g.args, at, g.args[at])
	case 2:
		g.args = slices.Delete(g.args, at, at+1)
	case 3:
		g.args = append(g.args, pick(g, split("abc NX XX GET COUNT LIMIT WITHSCORES 1 -1")))
	}
}

// neverCorrupted lists the commands that corrupt leaves well-formed. An extra or missing argument could make them block
// for a long time, use a lot of memory, or return an implementation-defined result.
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
	"xautoclaim": true, "msetex": true, "increx": true, "lset": true,
	"hexpire": true, "hpexpire": true, "hgetex": true, "hsetex": true, "arset": true, "armset": true,
	"bitcount": true, // Troupe also accepts a start without an end, like Valkey
}
