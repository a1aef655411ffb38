package programs

import (
	"bytes"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var sortCommands = []saga.Command{
	{Spec: &sortSpec, Run: sortElements, Dynamic: true, LoopSafe: true, AnyShard: sortReadsOtherKeys,
		SharesLocks: sortIsReadOnly},
	{Spec: &sortRoSpec, Run: sortElements, Dynamic: true, LoopSafe: true, AnyShard: sortReadsOtherKeys,
		SharesLocks: sortIsReadOnly},
}

var sortSpec = command.Spec{
	Name:   "sort",
	Number: 203,
	Group:  command.GroupGeneric,
	Since:  "1.0.0",
	Summary: "Sorts the elements of a list, set or sorted set, optionally by external keys, and returns or stores " +
		"the result",
	Complexity: "O(N+M*log(M)), where N is the number of elements and M is the number returned; O(N) if sorting is " +
		"skipped",
	Arity: -2,
	Flags: command.Write | command.DenyOOM | command.MovableKeys,
	ACL:   command.CatSet | command.CatSortedSet | command.CatList | command.CatDangerous,
	Keys: []command.KeySpec{
		sortSourceKey, sortPatternKeys,
		{Access: command.OW | command.Update, Notes: "The STORE key, which may appear anywhere among the options"},
	},
	Route: command.RouteSaga,
	Args: append(sortArgs[:len(sortArgs):len(sortArgs)],
		command.Arg{Name: "destination", Type: command.ArgKey, KeySpec: 2, Token: "STORE", Optional: true}),
}

var sortRoSpec = command.Spec{
	Name:    "sort_ro",
	Number:  204,
	Group:   command.GroupGeneric,
	Since:   "7.0.0",
	Summary: "Read-only variant of SORT",
	Complexity: "O(N+M*log(M)), where N is the number of elements and M is the number returned; O(N) if sorting is " +
		"skipped",
	Arity: -2,
	Flags: command.ReadOnly | command.MovableKeys,
	ACL:   command.CatSet | command.CatSortedSet | command.CatList | command.CatDangerous,
	Keys:  []command.KeySpec{sortSourceKey, sortPatternKeys},
	Route: command.RouteSaga,
	Args:  sortArgs,
}

var (
	sortSourceKey   = command.Key1(command.RO | command.Access)[0]
	sortPatternKeys = command.KeySpec{
		Access: command.RO | command.Access, Notes: "The BY and GET keys, whose names are derived from the elements",
	}
)

var sortArgs = []command.Arg{
	{Name: "key", Type: command.ArgKey},
	{Name: "by-pattern", Type: command.ArgPattern, Display: "pattern", KeySpec: 1, Token: "BY", Optional: true},
	{Name: "limit", Type: command.ArgBlock, Token: "LIMIT", Optional: true, Args: []command.Arg{
		{Name: "offset", Type: command.ArgInteger},
		{Name: "count", Type: command.ArgInteger},
	}},
	{Name: "get-pattern", Type: command.ArgPattern, Display: "pattern", KeySpec: 1, Token: "GET", Optional: true,
		Multiple: true, MultipleToken: true},
	{Name: "order", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
		{Name: "asc", Type: command.ArgPureToken, Token: "ASC"},
		{Name: "desc", Type: command.ArgPureToken, Token: "DESC"},
	}},
	{Name: "sorting", Type: command.ArgPureToken, Token: "ALPHA", Optional: true},
}

// sortQuery holds the parsed options of a SORT.
type sortQuery struct {
	by          *sortPattern // nil sorts by the elements themselves
	unsorted    bool         // set by a BY pattern without "*", which disables sorting
	desc, alpha bool
	skip, count int64 // a negative count means all
	gets        []sortPattern
	store       []byte // the destination key, or nil to reply with the result
}

// parseSort parses the options of SORT. On failure it writes the error reply.
func parseSort(t *saga.Tx) (q sortQuery, ok bool) {
	q.count = -1
	readOnly := t.Cmd.Flags&command.ReadOnly != 0
	restricted := t.Call.User != nil && !t.Call.User.MayReadAllWith(t.Cmd, t.Args)
	for i := 2; i < len(t.Args); i++ {
		arg, remaining := t.Args[i], len(t.Args)-i-1
		switch {
		case engine.IsKeyword(arg, "ASC"):
			q.desc = false
		case engine.IsKeyword(arg, "DESC"):
			q.desc = true
		case engine.IsKeyword(arg, "ALPHA"):
			q.alpha = true
		case engine.IsKeyword(arg, "LIMIT") && remaining >= 2:
			if q.skip, ok = num.ParseInt(t.Args[i+1]); ok {
				q.count, ok = num.ParseInt(t.Args[i+2])
			}
			if !ok {
				t.Out.Error(reply.ErrNotInteger)
				return q, false
			}
			i += 2
		case engine.IsKeyword(arg, "STORE") && remaining >= 1 && !readOnly:
			q.store = t.Args[i+1]
			i++
		case engine.IsKeyword(arg, "BY") && remaining >= 1:
			by := parseSortPattern(t.Args[i+1])
			if by.kind == patternKeys && restricted {
				t.Out.Error("ERR BY" + errSortDenied)
				return q, false
			}
			q.by, q.unsorted = &by, q.unsorted || by.kind != patternKeys
			i++
		case engine.IsKeyword(arg, "GET") && remaining >= 1:
			if restricted {
				t.Out.Error("ERR GET" + errSortDenied)
				return q, false
			}
			if len(q.gets) == maxSortGets {
				t.Out.Error(errSortGets)
				return q, false
			}
			q.gets = append(q.gets, parseSortPattern(t.Args[i+1]))
			i++
		default:
			t.Out.Error(reply.ErrSyntax)
			return q, false
		}
	}
	q.skip = max(q.skip, 0)
	return q, true
}

// maxSortGets limits the number of GET options in one SORT, because the work per element is quadratic in that number.
const maxSortGets = 1024

const errSortGets reply.Error = "ERR too many GET options" + reply.Undone

const errSortDenied reply.Error = " option of SORT denied due to insufficient ACL permissions."

// sortPattern is a parsed BY or GET pattern. The key name is prefix, the element, and suffix, optionally followed by a
// hash field.
type sortPattern struct {
	kind           patternKind
	prefix, suffix []byte
	field          []byte // nil if the key holds a string

	lookup     *sortLookup // the lookup that fetches the keys
	fieldIndex int         // index in lookup.fields
}

type patternKind uint8

const (
	patternKeys     patternKind = iota
	patternElement              // "#": the element itself
	patternConstant             // the pattern has no "*"
)

// parseSortPattern splits a pattern. Like Redis, it looks for special characters only up to the first NUL byte.
func parseSortPattern(b []byte) sortPattern {
	text := trimAtNUL(b)
	star := bytes.IndexByte(text, '*')
	switch {
	case string(text) == "#":
		return sortPattern{kind: patternElement}
	case star < 0:
		return sortPattern{kind: patternConstant}
	}
	p := sortPattern{prefix: b[:star], suffix: b[star+1:]}
	if arrow := bytes.Index(text[star+1:], []byte("->")); arrow >= 0 && len(text) > star+1+arrow+len("->") {
		p.suffix, p.field = p.suffix[:arrow], p.suffix[arrow+len("->"):]
	}
	return p
}

// trimAtNUL returns the bytes before the first NUL, which is where a C string would end.
func trimAtNUL(b []byte) []byte {
	if end := bytes.IndexByte(b, 0); end >= 0 {
		return b[:end]
	}
	return b
}

// sortReadsOtherKeys reports whether a SORT may read keys that are not among its arguments.
func sortReadsOtherKeys(args [][]byte) bool {
	return len(args) > 3 && bytes.IndexByte(bytes.Join(args[2:], nil), '*') >= 0
}

// sortIsReadOnly reports whether a SORT has no STORE option. It errs on the side of false, because a pattern may also
// be spelled STORE.
func sortIsReadOnly(args [][]byte) bool {
	for _, arg := range args[2:] {
		if engine.IsKeyword(arg, "STORE") {
			return false
		}
	}
	return true
}
