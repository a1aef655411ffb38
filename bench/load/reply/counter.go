package reply

import (
	"bytes"
	"errors"
	"fmt"
)

const (
	// maxLineBytes limits a header or simple-string line. Redis limits its own inline lines to the same 64 KiB.
	maxLineBytes = 64 << 10
	// maxPending limits the elements that one reply may announce. It is far above any reply to a benchmark command, and
	// it prevents overflow.
	maxPending = 1 << 32
	// maxBulkBytes is Redis's default proto-max-bulk-len.
	maxBulkBytes = 512 << 20
	// maxNumberDigits is enough for the longest length that maxPending allows.
	maxNumberDigits = 11
)

// ErrProtocol reports that the input is not RESP2. Every error from Feed wraps it.
var ErrProtocol = errors.New("not a RESP2 reply")

// Counter counts the replies of one connection. The zero value is ready to use.
type Counter struct {
	// Replies is the number of complete top-level replies seen.
	Replies int64
	// Errors is the number of error replies, including nested ones.
	Errors int64
	// Nulls is the number of null bulk strings and null arrays, including nested ones.
	Nulls int64
	// FirstError is the text of the first error reply, without the dash.
	FirstError string

	pending int64  // elements missing from the current top-level reply; 0 between replies
	skip    int64  // bytes missing from the current bulk string, including its CRLF
	line    []byte // the start of an incomplete line
}

// Feed consumes p and returns how many top-level replies it completed.
// After an error the Counter must not be used again.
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
		err := c.parseLine(line)
		c.line = c.line[:0]
		if err != nil {
			return int(c.Replies - before), err
		}
	}
	return int(c.Replies - before), nil
}

// Partial reports whether a reply has started but is not yet complete.
func (c *Counter) Partial() bool {
	return c.pending > 0 || c.skip > 0 || len(c.line) > 0
}

func (c *Counter) bufferLine(p []byte) error {
	if len(c.line)+len(p) > maxLineBytes {
		return fmt.Errorf("%w: line longer than %d bytes", ErrProtocol, maxLineBytes)
	}
	c.line = append(c.line, p...)
	return nil
}

// parseLine parses one complete line, including its LF.
func (c *Counter) parseLine(line []byte) error {
	if len(line) < 3 || line[len(line)-2] != '\r' {
		return fmt.Errorf("%w: %q", ErrProtocol, line)
	}
	body := line[1 : len(line)-2]
	if c.pending == 0 {
		c.pending = 1
	}
	switch line[0] {
	case '+', ':':
		c.finishElement()
		return nil
	case '-':
		c.Errors++
		if c.FirstError == "" {
			c.FirstError = string(body)
		}
		c.finishElement()
		return nil
	case '$':
		return c.bulk(line, body)
	case '*':
		return c.array(line, body)
	}
	return fmt.Errorf("%w: type byte %q in %q", ErrProtocol, line[0], line)
}

func (c *Counter) bulk(line, body []byte) error {
	n, ok := parseLength(body)
	if !ok || n > maxBulkBytes {
		return fmt.Errorf("%w: bulk length in %q", ErrProtocol, line)
	}
	if n < 0 {
		c.Nulls++
		c.finishElement()
		return nil
	}
	c.skip = n + 2
	return nil
}

func (c *Counter) array(line, body []byte) error {
	n, ok := parseLength(body)
	if !ok || c.pending+n > maxPending {
		return fmt.Errorf("%w: array length in %q", ErrProtocol, line)
	}
	if n < 0 {
		c.Nulls++
		n = 0
	}
	c.pending += n
	c.finishElement()
	return nil
}

// finishElement records that one element of the current reply is complete.
func (c *Counter) finishElement() {
	c.pending--
	if c.pending == 0 {
		c.Replies++
	}
}

// parseLength parses a RESP length, which is -1 or a non-negative decimal.
func parseLength(body []byte) (int64, bool) {
	if len(body) == 2 && body[0] == '-' && body[1] == '1' {
		return -1, true
	}
	if len(body) == 0 || len(body) > maxNumberDigits {
		return 0, false
	}
	var n int64
	for _, b := range body {
		if b < '0' || b > '9' {
			return 0, false
		}
		n = n*10 + int64(b-'0')
	}
	return n, true
}
