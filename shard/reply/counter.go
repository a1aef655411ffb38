package reply

import "bytes"

// Counter counts the replies on one connection without storing them or allocating. It is meant for load generators. The
// input may be split at any byte, because the Counter carries a partial line or payload over to the next chunk. The
// zero value is ready to use.
type Counter struct {
	// Replies is the number of complete top-level replies seen.
	Replies int64
	// Errors is the number of simple errors, including nested ones.
	Errors int64
	// Nulls is the number of nulls, including nested ones.
	Nulls int64
	// FirstError is the text of the first error reply, without the dash.
	FirstError string

	pending int64  // elements missing from the current top-level reply; 0 between replies
	skip    int64  // bytes missing from the current bulk string, including its CRLF
	line    []byte // the start of an incomplete line
}

// Feed consumes p and returns how many top-level replies it completed. Every error wraps ErrProtocol, and after an
// error the Counter must not be used again.
func (c *Counter) Feed(p []byte) (int, error) {
	before := c.Replies
	for len(p) > 0 {
		if c.skip > 0 {
			n := min(c.skip, int64(len(p)))
			c.skip -= n
			p = p[n:]
			if c.skip == 0 {
				c.finishElement()
			}
			continue
		}
		end := bytes.IndexByte(p, '\n')
		if end < 0 {
			return int(c.Replies - before), c.bufferLine(p)
		}
		line := p[:end+1]
		p = p[end+1:]
		if len(c.line) > 0 {
			if err := c.bufferLine(line); err != nil {
				return int(c.Replies - before), err
			}
			line = c.line
		}
		c.line = c.line[:0]
		if c.pending == 0 {
			c.pending = 1
		}
		if isWellFramed(line) && (line[0] == '+' || line[0] == ':') { // fast path for the most common replies
			c.finishElement()
			continue
		}
		switch f, n := parseHeader(line); {
		case f == formLine:
			if line[0] == '-' {
				c.countError(line[1 : len(line)-2])
			}
		case f == formPayload:
			c.skip = n + 2
			continue
		case f == formNull:
			c.Nulls++
		case f == formAggregate && c.pending+n <= maxElements:
			c.pending += n
		default:
			return int(c.Replies - before), invalidLine(line)
		}
		c.finishElement()
	}
	return int(c.Replies - before), nil
}

// Partial reports whether a reply has started but is not yet complete.
func (c *Counter) Partial() bool {
	return c.pending > 0 || c.skip > 0 || len(c.line) > 0
}

func (c *Counter) bufferLine(p []byte) error {
	if len(c.line)+len(p) > maxLineBytes {
		return lineTooLong(maxLineBytes)
	}
	c.line = append(c.line, p...)
	return nil
}

func (c *Counter) countError(text []byte) {
	c.Errors++
	if c.FirstError == "" {
		c.FirstError = string(text)
	}
}

// finishElement records that one element of the current reply is complete.
func (c *Counter) finishElement() {
	c.pending--
	if c.pending == 0 {
		c.Replies++
	}
}
