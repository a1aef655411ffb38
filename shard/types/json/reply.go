package json

import (
	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// replyFormat is the argument of the FORMAT option of JSON.GET and JSON.ARRPOP.
type replyFormat string

const (
	formatString  replyFormat = "STRING"  // all matches in one text
	formatStrings replyFormat = "STRINGS" // each match as a text
	formatExpand1 replyFormat = "EXPAND1" // numbers, booleans and null as such, and other values as texts
	formatExpand  replyFormat = "EXPAND"  // the types of RESP3 throughout
)

const (
	errReplyFormat commandError = "ERR wrong reply format"
	errFormatRESP2 commandError = "ERR FORMAT argument is not supported on RESP2"
)

// parseReplyFormat accepts the two expanded formats and the command's default. It is case-sensitive, as RedisJSON is.
func parseReplyFormat(arg []byte, textual replyFormat) (replyFormat, error) {
	for _, format := range [...]replyFormat{textual, formatExpand1, formatExpand} {
		if string(arg) == string(format) {
			return format, nil
		}
	}
	return "", errReplyFormat
}

const (
	// plainTextPerByte is the most text that one byte of a document needs without white space.
	plainTextPerByte = len(`\u0000`)
	// White space and repeated matches may make a text as long as baseTextBytes, and textPerByte for each byte of the
	// document, within the limit for replies.
	baseTextBytes = 16 << 20
	textPerByte   = 32
)

// beginText returns the printer for the next text of the reply, which endText writes.
func (c *call) beginText() *jsondoc.Printer {
	c.printer.Buf = c.printer.Buf[:0]
	oneValue := c.size // A reply may exceed its limit by one value.
	if c.printer.Style.Size() == 0 {
		oneValue *= plainTextPerByte
	}
	limit := min(c.Cfg.ReplyLimit(engine.Normal)+oneValue, c.ReplyRoom())
	c.printer.Limit = min(baseTextBytes+textPerByte*c.size, limit, jsondoc.MaxBytes)
	return &c.printer
}

func (c *call) endText() {
	if c.printer.Exceeded() {
		c.Out.Error(reply.ErrTooLarge)
	} else {
		c.Out.Bulk(c.printer.Buf)
	}
}

// writeText replies with v as JSON text.
func (c *call) writeText(v jsondoc.Value) {
	c.beginText().Value(v)
	c.endText()
}

// writeScalar replies with a value that is not a container, in the closest type of RESP.
func (c *call) writeScalar(v jsondoc.Value) {
	switch n, isInt := v.Int(); {
	case isInt:
		c.Out.Int(n)
	case v.IsNumber():
		c.Out.Double(v.Float())
	case v.Kind() == jsondoc.String:
		c.Out.Bulk(v.Text())
	case v.Kind() == jsondoc.Bool:
		c.Out.Bool(v.Bool())
	default:
		c.Out.Null()
	}
}

// writeAs replies with v in a format other than formatString.
func (c *call) writeAs(format replyFormat, v jsondoc.Value) {
	switch {
	case c.Out.Exceeded():
	case format == formatStrings, format == formatExpand1 && v.Kind() >= jsondoc.String:
		c.writeText(v)
	case v.Kind() == jsondoc.Array:
		c.Out.Array(v.Len())
		for element := v.Children(); element.Next(); {
			c.writeAs(format, element.Value)
		}
	case v.Kind() == jsondoc.Object:
		c.Out.Map(v.Len())
		for member := v.Children(); member.Next(); {
			c.Out.Bulk(member.Name)
			c.writeAs(format, member.Value)
		}
	default:
		c.writeScalar(v)
	}
}
