package json

import (
	"math"
	"slices"
	"unicode/utf8"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/data/jsonpath"
	"github.com/troupedb/troupe/shard/engine"
)

var getSpec = command.Spec{
	Name:       "json.get",
	Number:     750,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Returns the JSON values at one or more paths",
	Complexity: pathComplexity,
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        ReadCategories,
	Keys:       readKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		keyArg,
		{Name: "indent", Type: command.ArgString, Token: "INDENT", Optional: true},
		{Name: "newline", Type: command.ArgString, Token: "NEWLINE", Optional: true},
		{Name: "space", Type: command.ArgString, Token: "SPACE", Optional: true},
		{
			Name: "format", Type: command.ArgOneOf, Token: "FORMAT", Optional: true,
			Args: tokens("STRING", "EXPAND1", "EXPAND"),
		},
		{Name: "path", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

func get(c *call) error {
	var buffer [4][]byte
	paths, format, err := c.parseGetArgs(buffer[:0])
	if err != nil {
		return err
	}
	pathBytes := 0
	for _, path := range paths {
		pathBytes += len(path)
	}
	if err = c.charge(pathBytes * pathByteCost); err != nil {
		return err
	}
	if err = c.open(len(c.Args)); err != nil || c.ref == 0 {
		return c.nullOr(err)
	}
	switch {
	case format != formatString && c.Out.Resp3():
		return c.getExpanded(paths, format)
	case len(paths) > 1:
		return c.getSeveral(paths)
	}
	c.pathErr = c.path.Parse(paths[0])
	return c.getText()
}

var legacyRoot = []byte(".")

// parseGetArgs appends at least one path to paths, and sets the style of c.printer. Options may follow paths. As in
// RedisJSON, the arguments end at the first one that is not UTF-8.
func (c *call) parseGetArgs(paths [][]byte) (_ [][]byte, format replyFormat, err error) {
	format = formatString
	for i := 2; i < len(c.Args) && utf8.Valid(c.Args[i]) && err == nil; i++ {
		space, isFormat := c.styleOption(i), c.ArgIs(i, "FORMAT")
		switch {
		case c.ArgIs(i, "NOESCAPE"): // It has had no effect since RedisJSON 2.0.
		case space == nil && !isFormat:
			paths = append(paths, c.Args[i])
		case isFormat && !c.Out.Resp3() && len(paths) == 0:
			err = errFormatRESP2
		case i+1 == len(c.Args):
			err = c.wrongArity()
		case !utf8.Valid(c.Args[i+1]):
			err = errNotUTF8
		case isFormat:
			i++
			format, err = parseReplyFormat(c.Args[i], formatString)
		default:
			i++
			*space = c.Args[i]
		}
	}
	if len(paths) == 0 {
		paths = append(paths, legacyRoot)
	}
	return paths, format, err
}

// styleOption returns the part of the printer's style that argument i names, or nil.
func (c *call) styleOption(i int) *[]byte {
	switch {
	case c.ArgIs(i, "INDENT"):
		return &c.printer.Indent
	case c.ArgIs(i, "NEWLINE"):
		return &c.printer.Newline
	case c.ArgIs(i, "SPACE"):
		return &c.printer.Space
	}
	return nil
}

// getText replies with the text of the first match of a legacy path, or with that of all matches of a JSONPath.
func (c *call) getText() error {
	matches, err := c.read(true)
	if err == nil && c.canSlice(matches) {
		c.writeSlice(matches[0])
		return nil
	}
	if err == nil {
		err = c.printMatches(c.beginText(), matches, c.path.Legacy)
	}
	if err == nil {
		c.endText()
	}
	return err
}

// canSlice reports whether the text of the matches is written in parts. Each part evaluates the path again, so the path
// must be cheap.
func (c *call) canSlice(matches []jsondoc.Value) bool {
	return c.Slice != nil && c.path.IsStatic() && c.printer.Style.Size() == 0 &&
		len(matches) == 1 && matches[0].IsPaged() && matches[0].IsContainer()
}

// writeSlice writes the part of a container's text that c.Slice requests.
func (c *call) writeSlice(container jsondoc.Value) {
	p := jsondoc.Printer{Buf: c.Out.Buf, Limit: math.MaxInt}
	if c.Slice.IsFirst() {
		p.Buf = append(p.Buf, engine.UnsizedBulk...)
		if !c.path.Legacy {
			p.Open('[')
		}
	}
	c.Slice.Next = uint64(p.Part(container, uint32(c.Slice.From), c.Slice.MaxElements*bytesPerRead))
	if c.Slice.Next == 0 && !c.path.Legacy {
		p.Close(']')
	}
	c.Out.Buf = p.Buf
}

// printMatches appends the text of the matches. Their size is reserved, and a longer text needs room too.
func (c *call) printMatches(p *jsondoc.Printer, matches []jsondoc.Value, legacy bool) error {
	if legacy {
		matches = matches[:min(len(matches), 1)]
	}
	size := 0
	for _, v := range matches {
		size += v.Size()
	}
	if err := c.reserve(size); err != nil {
		return err
	}
	p.Limit = min(p.Limit, c.memory.Size()/engine.BufferCopies+c.BufferRoom())
	switch {
	case !legacy:
		p.List(matches)
	case len(matches) == 0:
		return errNoPath
	default:
		p.Value(matches[0])
	}
	return nil
}

// matchesOf returns the matches of one of several paths. ok is false if the path is invalid, which is not an error.
func (c *call) matchesOf(path []byte) (matches []jsondoc.Value, ok bool, err error) {
	if c.pathErr = c.path.Parse(path); c.pathErr != nil {
		return nil, false, nil
	}
	if matches, err = c.matches(); err == nil {
		err = c.spendOn(matches)
	}
	return matches, true, err
}

// getSeveral replies with the text of an object that has a member for each valid path. If any path is a JSONPath, all
// are treated as such.
func (c *call) getSeveral(paths [][]byte) error {
	legacy := !slices.ContainsFunc(paths, func(path []byte) bool { return !jsonpath.IsLegacy(path) })
	p, seen := c.beginText(), make(map[string]bool, len(paths))
	p.Open('{')
	for _, path := range paths {
		matches, ok, err := c.matchesOf(path)
		if err == nil && ok && !seen[string(path)] {
			seen[string(path)] = true
			p.Member(path)
			err = c.printMatches(p, matches, legacy)
		}
		if err != nil {
			return err
		}
	}
	p.Close('}')
	c.endText()
	return nil
}

// getExpanded replies with an array of matches for each path.
func (c *call) getExpanded(paths [][]byte, format replyFormat) error {
	all, total := make([][]jsondoc.Value, len(paths)), 0
	for i, path := range paths {
		matches, _, err := c.matchesOf(path)
		if err != nil {
			return err
		}
		total += len(matches)
		if total > jsonpath.MaxMatches {
			return errTooComplex
		}
		if err := c.ReserveMatches(len(matches)); err != nil {
			return err
		}
		all[i] = slices.Clone(matches)
	}
	c.Out.Array(len(all))
	for _, matches := range all {
		c.Out.Array(len(matches))
		for _, v := range matches {
			c.writeAs(format, v)
		}
	}
	return nil
}
