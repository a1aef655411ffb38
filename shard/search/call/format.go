package call

import (
	"math"

	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/scalar"
)

// Format is the way in which a reply shows the values that a path selects.
type Format uint8

// These are the formats. Only an index of JSON has the last two.
const (
	FirstMatch Format = iota // as a string
	AllMatches               // as a string that holds a JSON array
	Expanded                 // all of them, as nested values of RESP3
)

// allMatchesDialect is the first dialect that has the format AllMatches.
const allMatchesDialect = 3

// Format returns the format of the reply, once all options have been parsed.
func (o *Options) Format(resp3 bool) (Format, error) {
	switch {
	case !o.wantsExpand && o.def.OnJSON && o.Dialect >= allMatchesDialect:
		return AllMatches, nil
	case !o.wantsExpand:
		return FirstMatch, nil
	case o.hasDialect && o.Dialect < allMatchesDialect:
		return 0, reply.Error("EXPAND format requires dialect 3 or greater")
	case !resp3:
		return 0, reply.Error("EXPAND format is only supported with RESP3")
	case !o.def.OnJSON:
		return 0, reply.Error("EXPAND format is only supported with JSON")
	}
	return Expanded, nil
}

// Keyword returns the argument of FORMAT that belongs to f.
func (f Format) Keyword() string {
	if f == Expanded {
		return "EXPAND"
	}
	return "STRING"
}

// WriteNumber writes a number in a row.
func (f Format) WriteNumber(out *reply.Writer, x float64) {
	const maxBytes = 32
	switch {
	case f != Expanded:
		out.Bulk(scalar.AppendNumber(make([]byte, 0, maxBytes), x))
	case x == math.Trunc(x) && math.Abs(x) < math.MaxInt64:
		out.Int(int64(x))
	default:
		out.Double(x)
	}
}

// WriteMatches writes the Matches of a document.Value. An error takes their place if they are nested too deeply to be
// expanded, which happens only for a whole document that has the greatest possible depth.
func (f Format) WriteMatches(out *reply.Writer, matches []byte) {
	if f != Expanded {
		out.Bulk(matches)
		return
	}
	var b jsondoc.Builder
	if err := b.Parse(matches, jsondoc.Mixed); err != nil {
		out.Error(reply.FromError(err))
		return
	}
	writeExpanded(out, jsondoc.Root(b.Buf))
}

func writeExpanded(out *reply.Writer, v jsondoc.Value) {
	switch v.Kind() {
	case jsondoc.Null:
		out.Null()
	case jsondoc.String:
		out.Bulk(v.Text())
	case jsondoc.Array:
		out.Array(v.Len())
		for c := v.Children(); c.Next(); {
			writeExpanded(out, c.Value)
		}
	case jsondoc.Object:
		out.Map(v.Len())
		for c := v.Children(); c.Next(); {
			out.Bulk(c.Name)
			writeExpanded(out, c.Value)
		}
	default:
		Expanded.WriteNumber(out, document.NumberOf(v))
	}
}
