package sequences

import (
	"fmt"
	"strings"
)

// A pool holds the possible values of an argument: common ones, and rare edge cases that are drawn occasionally.
type pool struct{ common, rare []string }

// edgeIntegers holds integers at the limits of their types, and strings that are not integers. All the integers are
// within the range of strtoull, because a range error can make a later SORT fail in redis-server.
var edgeIntegers = append(split(`9223372036854775807 -9223372036854775808 9223372036854775808 -9223372036854775809
	2147483647 2147483648 -2147483648 -2147483649 4294967295 4294967296 4611686018427387904 -4611686018427387904
	18446744073709551615 1e3 1.0 +1 -0 01 0x10 abc --1 -`), "", " 1", "1 ", "1\x00")

var (
	integers   = pool{split("0 1 1 2 3 5 -1 -1 -2 -3 10 100"), edgeIntegers}
	geoMembers = pool{split("a b c d"), []string{"none", ""}}
	counts     = pool{split("1 2 3 10"), edgeIntegers}
	// With a negative count, the reply has exactly -count elements, so a large negative count would exhaust memory. The
	// only one here is a value that both servers reject.
	sampleCounts = pool{split("0 1 2 3 5 -1 -2 -7 100"), split("9223372036854775807 -9223372036854775808 abc 1.0 -0")}
	// All of these values are within the range of a double. A range error leaves state behind in redis-server that can
	// make its next SORT fail.
	doubles = pool{split("0 0 1 2 3 -1 1.5 2.5 10 1000 -0.5 0.1"),
		append(split(`inf -inf +inf nan -nan infinity 1e308 1.7976931348623157e308
		0x1p3 3.0000000000000004 17179869184.5 9007199254740993 -0 abc 1e5 (1 .5 5. 1e-7
		123456789012345678 0.30000000000000004`),
			"", " 1", "1 ")}
	scoreBounds = pool{split("-inf +inf (1 (2 0 1 2 3 (0 -1 1000 (-inf 1.5"), doubles.rare}
	lexBounds   = pool{
		append(split("- + [a (a [c (c [b (1 [zz - +"), "[", "(", "[\xff"), append(split("a -x ++ 1"), ""),
	}
	// Valid offsets are small, because a write extends the string up to its offset.
	offsets = pool{split("0 1 2 3 7 8 9 15 31 64 100 400"),
		split("-1 536870912 9223372036854775807 -9223372036854775808 4294967296 abc 1.0")}
	bitOffsets = pool{split("0 1 2 3 7 8 9 15 31 64 100 400 3000"),
		split("-1 4294967296 9223372036854775807 -9223372036854775808 abc 1.0")}
	bitfieldOffsets = pool{
		append(split("0 8 7 1 100 #0 #1 #2 #9 3 63"), "#3"), split("-1 #-1 #9223372036854775807 4294967296 # abc"),
	}
	indexBounds = pool{split("0 -1 0 -1 1 2 3 -2 -3 10 -100 100"), edgeIntegers}
	// The indexes that are written are small, because the digest of an array takes Redis time for every empty index.
	writtenIndexes = pool{split("0 0 1 2 3 4 5 8 63 64 4095"), split("-1 +1 01 abc")}
	arrayIndexes   = pool{split("0 0 1 2 3 5 10 70 100"), edgeIntegers}
	grepBounds     = pool{split("- + - + 0 2 5 100"), edgeIntegers}
	members        = pool{split("a b c d 1 2 3 4 5 a b c 1 2 3 "),
		append(split(`007 3.5 1e3 32767 32768 -32769 2147483648 -9223372036854775808 9223372036854775807
		9223372036854775808 nan word-of-some-length `), "", "\x00\xff\r\n", strings.Repeat("long", 17),
			strings.Repeat("m", 64), strings.Repeat("n", 65))}
	texts = pool{append(split("a 1 0 10 hello 12345 foobar 3.5 ohmytext mynewtext 1 2 -7 100 1.25 3"), "some text"),
		append(append(split("-0 1e3 inf"), edgeIntegers...),
			strings.Repeat("x", 44), strings.Repeat("x", 45), strings.Repeat("ab\x00", 100), "\xff\xf0\x00")}
	patterns = pool{split("* s* *1 [a-c]? ?1 [^a]* h* t[12] 1* z?"),
		append(split(`[ [] [a \ \* a*b*c*d* [z-a] [^] [\]] **** \\`), "")}
	sortPatterns = pool{split("s* h*->a h*->b nosort none* l* # z*->x"), split("* -> *-> s1 #* h*->")}
	longitude    = pool{split("13.361389 15.087269 2.3488 0 -122.4194 179.9 -180 13.5 14 -73.9857"),
		split("180 181 -180.1 nan inf abc 0x10")}
	latitude = pool{split("38.115556 37.502669 48.8534 0 37.7749 -85.05112878 85 38 37 40.7484"),
		split("85.05112878 85.06 90 nan -inf abc")}
	radius = pool{
		split("200000 5000000 1000 20000000 0 300.5 20000 3000000"), split("-1 nan inf abc 1e-5 1e300"),
	}
	idleTimes     = pool{split("0 0 0 1000000"), split("-1 abc 9223372036854775807 -9223372036854775808 1.0")}
	durations     = pool{split("0.001 0.002"), split("-1 abc nan -0.1")}
	blockTimeouts = pool{split("1 2"), split("-1 abc 1.0")}
	digests       = pool{split("e6c632b61e964e1f 65CD25028F98F158"), []string{"abc", ""}} // of "a" and "1"
	groupNames    = pool{split("g1 g2"), []string{"none", ""}}
	consumers     = pool{split("c1 c2 c3"), []string{""}}
)

// values maps an argument to its pool. Lookups try "command argument" first, then "group argument", then the
// argument's name, then its type.
var values = map[string]pool{
	"integer": integers, "double": doubles, "string": members, "pattern": patterns,

	"value": texts, "min": scoreBounds, "max": scoreBounds, "start": indexBounds, "stop": indexBounds,
	"end":       indexBounds,
	"longitude": longitude, "latitude": latitude, "radius": radius, "width": radius, "height": radius,
	"timeout": durations, "min-idle-time": idleTimes, "group": groupNames,
	"consumer":  consumers,
	"encoding":  {split("u1 u8 i8 u16 i5 i64 u63 u2 i16 i32"), split("u64 i65 u0 i0 x8 u i abc u-1 U8 i1")},
	"operation": {split("AND OR XOR NOT and"), split("NAND abc")},
	"type":      {split("string list set zset hash stream array"), split("abc STRING")},
	"db":        {split("1 1 1 0"), split("16 -1 abc 9223372036854775807")},
	"cursor":    {split("0"), split("abc 1.0 -")},
	"frequency": {split("0 1 255"), split("256 -1 abc")},

	"destination-db":    {split("1 1 0"), split("16 -1 abc")},
	"srandmember count": sampleCounts, "hrandfield count": sampleCounts, "zrandmember count": sampleCounts,
	"spop count":                sampleCounts,
	"xgroup create entriesread": {split("0 1 2 5 -1"), edgeIntegers},
	"xgroup setid entriesread":  {split("0 1 2 5 -1"), edgeIntegers},
	"geoadd member":             geoMembers, "geodist member1": geoMembers, "geodist member2": geoMembers,
	"geosearch member": geoMembers, "geosearchstore member": geoMembers,
	"georadiusbymember member": geoMembers, "georadiusbymember_ro member": geoMembers, "geopos member": geoMembers,
	"geohash member":  geoMembers,
	"geosearch count": counts, "geosearchstore count": counts, "georadius count": counts,
	"georadiusbymember count": counts,
	"georadius_ro count":      counts, "georadiusbymember_ro count": counts, "lmpop count": counts,
	"zmpop count":  counts,
	"blmpop count": counts,
	// A large count might allocate more memory than is available.
	"bzmpop count":     counts,
	"xautoclaim count": {split("1 2 3 10"), split("0 -1 abc 9223372036854775807 -9223372036854775808 1.0")},
	"lpos len":         {split("0 1 2 10 100"), edgeIntegers},
	"setrange offset":  offsets, "setbit offset": bitOffsets, "getbit offset": bitOffsets,
	"setbit value":    {split("0 1"), split("2 -1 abc")},
	"bitfield offset": bitfieldOffsets, "bitfield_ro offset": bitfieldOffsets,
	"bitpos bit":      {split("0 1"), split("2 -1 abc")},
	"zrangebylex min": lexBounds, "zrangebylex max": lexBounds, "zrevrangebylex min": lexBounds,
	"zrevrangebylex max": lexBounds,
	"zremrangebylex min": lexBounds, "zremrangebylex max": lexBounds, "zlexcount min": lexBounds,
	"zlexcount max": lexBounds,
	"zrange start":  indexBounds, "zrange stop": indexBounds, "zrangestore min": indexBounds,
	"zrangestore max": indexBounds,
	"by-pattern":      sortPatterns, "get-pattern": sortPatterns, "setrange value": texts, "getset value": texts,
	"xread milliseconds": blockTimeouts, "xreadgroup milliseconds": blockTimeouts, "xclaim ms": idleTimes,
	"xadd value": members, "hset value": texts, "lpos rank": {split("1 1 2 -1 -2 3"), edgeIntegers},
	"xadd count": {split("0 1 100"), split("-1 abc")}, "xtrim count": {split("0 1 100"), split("-1 abc")},
	"xadd threshold": {split("0 1 3 10 5"), edgeIntegers}, "xtrim threshold": {split("0 1 3 10 5"), edgeIntegers},
	"pfdebug subcommand": {split("GETREG DECODE ENCODING TODENSE"), split("abc")},
	"object freq":        integers,

	"ifeq-value": texts, "ifne-value": texts, "ifdeq-digest": digests, "ifdne-digest": digests,
	"lowerbound": integers, "upperbound": integers,
	"idmp-duration": {split("100 5000"), edgeIntegers}, "idmp-maxsize": counts,
	// Redis 8.8 truncates the index to 32 bits, and so overwrites the wrong element.
	"lset index": {indexBounds.common, split("2147483647 -2147483648 abc 1.0")},

	"arset index": writtenIndexes, "armset index": writtenIndexes, "arseek index": writtenIndexes,
	"array index": arrayIndexes, "array start": arrayIndexes, "array end": arrayIndexes,
	"arring size": counts, "argrep start": grepBounds, "argrep end": grepBounds,
	"argrep pattern": {split("a 1 ^1 o$ [0-9] [a-h]* .?o* a|b"), append(split(`( [ \ a{2,1}`), "")},
}

func split(text string) []string { return strings.Fields(text) }

// value picks a value for an argument.
func (g *generator) value(a *Arg) string {
	if f := g.specialGenerator(a); f != nil {
		return f()
	}
	for _, name := range []string{g.command.Name + " " + a.Name, g.command.Group + " " + a.Name, a.Name, a.Type} {
		if p, ok := values[name]; ok {
			return g.draw(p)
		}
	}
	return g.draw(members)
}

func (g *generator) draw(p pool) string {
	if g.chance(0.06) {
		return pick(g, p.rare)
	}
	return pick(g, p.common)
}

// specialGenerator returns a generator for arguments that depend on other state: key counts, times and stream IDs. It
// returns nil for other arguments.
func (g *generator) specialGenerator(a *Arg) func() string {
	switch a.Name {
	case "numkeys", "numids", "numfields":
		return func() string {
			if g.chance(0.04) {
				return pick(g, split("0 -1 abc 1 2 9223372036854775807"))
			}
			return fmt.Sprint(g.keyCount)
		}
	case "seconds", "ttl":
		if g.command.Name == "restore" {
			return g.restoreTime(a)
		}
		return func() string { return g.duration(1) }
	case "milliseconds":
		if g.command.Group != "stream" {
			return func() string { return g.duration(1000) }
		}
	case "unix-time-seconds":
		return func() string { return g.timestamp(1) }
	case "unix-time-milliseconds":
		return func() string { return g.timestamp(1000) }
	case "serialized-value":
		return func() string { return pick(g, g.payloads) }
	case "id", "last-id", "lastid", "max-deleted-id":
		return g.id
	}
	if g.command.Group == "stream" && (a.Name == "start" || a.Name == "end") {
		return g.rangeBound
	}
	return nil
}

func (g *generator) restoreTime(a *Arg) func() string {
	return func() string {
		if a.Name == "ttl" && g.chance(0.7) {
			return "0"
		}
		return g.duration(1000)
	}
}

// Each generated time is at least 1,000 seconds away from all earlier ones, so that the small delay between the two
// servers cannot affect a result.
const (
	timeStep      = 1000
	baseTTL       = 200_000_000  // seconds
	year2100      = 4102444800   // seconds
	pastTimestamp = "1000000000" // the year 2001 as seconds, or 1970 as milliseconds
)

func (g *generator) duration(unit int) string {
	if g.chance(0.06) {
		return pick(g, split("0 -1 -100000 9223372036854775807 -9223372036854775808 abc 1.0"))
	}
	return fmt.Sprint((baseTTL + g.nextOffset()*timeStep) * unit)
}

func (g *generator) timestamp(unit int) string {
	if g.chance(0.06) {
		return pick(g, split("0 -1 1 9223372036854775807 -9223372036854775808 abc "+pastTimestamp))
	}
	return fmt.Sprint((year2100 + g.nextOffset()*timeStep) * unit)
}

func (g *generator) nextOffset() int {
	g.expiryCount++
	if g.chance(0.5) {
		return -g.expiryCount
	}
	return g.expiryCount
}

// id returns a stream entry ID, usually that of a recently added entry.
func (g *generator) id() string {
	switch g.command.Name {
	case "xadd":
		return g.newID()
	case "xread":
		if g.chance(0.2) {
			return pick(g, split("$ +"))
		}
	case "xreadgroup":
		if g.chance(0.7) {
			return ">"
		}
	}
	if g.chance(0.08) {
		return pick(g, split("0-0 0 1 - + $ > abc 1- -1 1-1-1 18446744073709551615 "+
			"18446744073709551615-18446744073709551615 1-abc 0-1"))
	}
	if len(g.ids) == 0 || g.chance(0.15) {
		return "0"
	}
	return pick(g, g.ids[max(0, len(g.ids)-12):])
}

func (g *generator) newID() string {
	if g.chance(0.05) {
		return pick(g, split("0-0 0-1 1 1-* abc - 1-abc +"))
	}
	if g.chance(0.7) {
		g.lastID++
	}
	id := fmt.Sprintf("%d-%d", g.lastID, g.r.IntN(4))
	g.ids = append(g.ids, id)
	if g.chance(0.2) {
		id = fmt.Sprintf("%d-*", g.lastID)
	}
	return id
}

// rangeBound returns the start or end of a range of stream entries.
func (g *generator) rangeBound() string {
	switch {
	case g.chance(0.5):
		return pick(g, split("- + - + (0-0 5 (5"))
	case g.chance(0.3):
		return "(" + g.id()
	}
	return g.id()
}
