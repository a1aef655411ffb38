package resp

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/argbuf"
)

// maxRetainedArgs is the largest argument capacity (40 bytes per argument) that a parser keeps while it waits for
// input. Typical commands fit, and the storage for larger commands is released.
const maxRetainedArgs = 128

// bulkTrailer is the length of the terminator after a bulk string. Like Redis, the parser does not check that it is
// \r\n.
const bulkTrailer = 2

// Parser parses the requests of one connection. The zero value is ready for use. It remembers its progress through a
// partial command, so parsing takes linear time even if the command arrives one byte at a time. A Parser is not safe
// for concurrent use.
type Parser struct {
	args  [][]byte // the last result of Next
	used  int      // number of entries in args' backing array that may alias the caller's buffer
	spans []span   // the arguments of the command in progress

	pos       int   // offset of the line or bulk string in progress
	remaining int   // arguments of the multibulk that have not been parsed yet
	bulkLen   int64 // length of the bulk string at pos; valid if inBulk
	inBulk    bool  // the bulk string's header has been parsed, but not its body
	scanned   int   // bytes after pos that are known to hold no line terminator
	sawNUL    bool  // the current line contains a NUL; see lineEnd

	detached     bool     // the current command starts in detachedArgs, not in the caller's buffer
	detachedArgs [][]byte // the current command's arguments so far, if detached is set
	detachedSize int64    // total size of detachedArgs in bytes

	partialLen int // length of the partial command that the caller must pass in again
	failed     *ProtocolError
}

// span locates an argument by its offsets from the start of its command.
type span struct{ start, end int }

// Next parses one command from buf.
//
// If args is not empty, it holds a complete command. The arguments alias buf, and both they and the args slice are
// valid until the next call. If args is empty and err is nil, more input is needed. In both cases the first n bytes of
// buf have been consumed. The next call's buf must start with the unconsumed bytes, which the caller may have moved.
// Empty lines and empty arrays are consumed without producing a command.
//
// Errors are permanent: every later call returns the same error. Quoted inline arguments are decoded in place, so Next
// may modify the bytes that it consumes.
func (p *Parser) Next(buf []byte, lim *Limits) (args [][]byte, n int, err *ProtocolError) {
	if p.failed != nil {
		return nil, 0, p.failed
	}
	if len(buf) < p.partialLen {
		panic("resp: caller dropped bytes of a partial command")
	}
	if p.pos == 0 {
		p.spans = p.spans[:0]
	}
	if p.detached && p.remaining == 0 {
		return p.arguments(nil), 0, nil
	}
	for n < len(buf) {
		b := buf[n:]
		if p.pos == 0 && !p.detached {
			if args, size := p.fastPath(b, lim); size > 0 {
				p.resetPos()
				p.partialLen = 0
				return args, n + size, nil
			}
		}
		size, err := p.command(b, lim)
		if err != nil {
			p.failed = err
			p.releaseArgs()
			return nil, n, err
		}
		if size == 0 {
			break
		}
		n += size
		if len(p.spans) > 0 {
			p.partialLen = 0
			return p.arguments(b), n, nil
		}
	}
	p.partialLen = len(buf) - n
	p.releaseArgs()
	return nil, n, nil
}

// LargeBulk is the size in bytes at or above which a bulk string is read into its own buffer.
const LargeBulk = 32 << 10

// Detach lets the caller read a large, partially received bulk string into its own buffer. The caller must then call
// Attach before it calls Next again.
//
// b is the input that Next left unconsumed. size is the bulk string's announced length. It is 0 unless the parser is in
// the middle of a large bulk string that is within the limits. If size is not 0, all of b is consumed, and prefix holds
// whatever has already arrived of the bulk string and its terminator.
func (p *Parser) Detach(b []byte, lim *Limits) (prefix []byte, size int) {
	if !p.inBulk || p.bulkLen < LargeBulk || p.bulkLen > lim.MaxQuery-p.detachedSize-int64(p.pos)-bulkTrailer {
		return nil, 0
	}
	args := p.args[:0]
	for _, arg := range p.spans {
		args = append(args, b[arg.start:arg.end])
	}
	p.setArgs(args)
	for _, arg := range argbuf.Clone(args) {
		p.attach(arg)
	}
	prefix = b[p.pos:]
	p.resetPos()
	p.spans, p.partialLen, p.detached = p.spans[:0], 0, true
	return prefix, int(p.bulkLen)
}

// Attach gives the completed bulk string back to the parser after Detach. When Next returns the command, the caller
// must run it immediately. The bulk string's memory must not change until the following call to Next.
func (p *Parser) Attach(bulk []byte) {
	p.attach(bulk)
	p.inBulk = false
	p.remaining--
}

func (p *Parser) attach(arg []byte) {
	p.detachedArgs = append(p.detachedArgs, arg)
	p.detachedSize += int64(len(arg))
}

// clearDetached drops the arguments of a command that had a detached bulk string.
func (p *Parser) clearDetached() {
	clear(p.detachedArgs)
	p.detached, p.detachedArgs, p.detachedSize = false, p.detachedArgs[:0], 0
	if cap(p.detachedArgs) > maxRetainedArgs {
		p.detachedArgs = nil
	}
}

// Reset prepares the parser for reuse with another connection.
func (p *Parser) Reset() {
	p.resetPos()
	p.spans = p.spans[:0]
	p.remaining, p.inBulk, p.partialLen, p.failed = 0, false, 0, nil
	p.clearDetached()
	p.releaseArgs()
}

// command continues parsing the command at b[0]. It returns the command's size if it is complete, and 0 otherwise.
func (p *Parser) command(b []byte, lim *Limits) (int, *ProtocolError) {
	if p.detached {
		return p.bulks(b, lim)
	}
	if b[0] != '*' {
		return p.inline(b, lim)
	}
	if p.pos == 0 {
		if err := p.multibulkHeader(b, lim); err != nil || p.pos == 0 {
			return 0, err
		}
	}
	return p.bulks(b, lim)
}

// bulks continues parsing the arguments of a multibulk command. It returns the command's size if it is complete, and 0
// otherwise.
func (p *Parser) bulks(b []byte, lim *Limits) (int, *ProtocolError) {
	for p.remaining > 0 {
		if !p.inBulk {
			if err := p.bulkHeader(b, lim); err != nil || !p.inBulk {
				return 0, err
			}
		}
		if ok, err := p.bulkBody(b, lim); !ok {
			return 0, err
		}
	}
	size := p.pos
	p.resetPos()
	return size, nil
}

// multibulkHeader parses the count line and advances pos past it. pos stays 0 while the line is incomplete.
func (p *Parser) multibulkHeader(b []byte, lim *Limits) *ProtocolError {
	count, next, ok, err := p.length(b, '*', lim, ErrMultibulkHeader)
	if next == 0 {
		return err
	}
	if !ok {
		return ErrMultibulkLength
	}
	if err := lim.checkCount(count); err != nil {
		return err
	}
	p.advance(next)
	p.remaining = int(max(count, 0))
	return nil
}

// bulkHeader parses the length line at pos. inBulk stays false while the line is incomplete.
func (p *Parser) bulkHeader(b []byte, lim *Limits) *ProtocolError {
	length, next, ok, err := p.length(b, '$', lim, ErrBulkHeader)
	if next == 0 {
		return err
	}
	if b[p.pos] != '$' {
		return errExpectedBulk(b[p.pos])
	}
	if !ok {
		return ErrBulkLength
	}
	if err := lim.checkBulk(length); err != nil {
		return err
	}
	p.advance(next)
	p.bulkLen, p.inBulk = length, true
	return nil
}

// bulkBody consumes the bulk string at pos, or returns false if it is incomplete. The comparisons avoid adding to the
// announced length, because the sum could overflow.
func (p *Parser) bulkBody(b []byte, lim *Limits) (bool, *ProtocolError) {
	maxQuery := lim.MaxQuery - p.detachedSize
	tooLong := p.bulkLen > maxQuery-int64(p.pos)-bulkTrailer
	if tooLong && int64(len(b)) > maxQuery {
		return false, ErrQuerySize
	}
	if tooLong || int64(len(b)-p.pos-bulkTrailer) < p.bulkLen {
		return false, nil
	}
	end := p.pos + int(p.bulkLen)
	p.spans = append(p.spans, span{p.pos, end})
	p.advance(end + bulkTrailer)
	p.inBulk = false
	p.remaining--
	return true, nil
}

// length parses the number after the type byte of the header line at pos. next is the offset after the line, or 0 if
// the line is incomplete, and ok reports whether the number is valid. The caller must check the type byte, because
// Redis looks for the end of the line before it checks the type.
func (p *Parser) length(
	b []byte, kind byte, lim *Limits, tooLong *ProtocolError,
) (v int64, next int, ok bool, err *ProtocolError) {
	if p.pos < len(b) && b[p.pos] == kind {
		if v, next := shortLength(b, p.pos+1); next > 0 {
			return int64(v), next, true, nil
		}
	}
	end, err := p.lineEnd(b[p.pos:], '\r', lim.MaxInline, tooLong)
	if end < 0 || p.pos+end+1 >= len(b) {
		return 0, 0, false, err
	}
	line := b[p.pos : p.pos+end]
	v, ok = parseInt(line[min(1, end):]) // an empty line has no type byte
	return v, p.pos + end + 2, ok, nil
}

// lineEnd returns the index of the line's terminator, or -1 if there is none yet. It remembers how far it has searched.
// As in Redis, the first line of a command never ends if it contains a NUL, and eventually exceeds the limit.
func (p *Parser) lineEnd(line []byte, terminator byte, maxLen int, tooLong *ProtocolError) (int, *ProtocolError) {
	window := line
	if len(line) > maxLen {
		window = line[:maxLen+1]
	}
	if fresh := window[min(p.scanned, len(window)):]; !p.sawNUL {
		i := bytes.IndexByte(fresh, terminator)
		segment := fresh
		if i >= 0 {
			segment = fresh[:i]
		}
		p.sawNUL = p.pos == 0 && bytes.IndexByte(segment, 0) >= 0
		p.scanned += len(segment)
		if i >= 0 && !p.sawNUL {
			return p.scanned, nil
		}
	}
	if len(line) > maxLen {
		return -1, tooLong
	}
	return -1, nil
}

// advance moves pos to the start of the next line or bulk string.
func (p *Parser) advance(pos int) {
	p.pos, p.scanned, p.sawNUL = pos, 0, false
}

func (p *Parser) resetPos() {
	p.advance(0)
}

// arguments converts the spans of the complete command at b into arguments. Each argument's capacity equals its length,
// so appending to one cannot overwrite the next.
func (p *Parser) arguments(b []byte) [][]byte {
	args := slices.Grow(p.args[:0], len(p.detachedArgs)+len(p.spans))
	if p.detached {
		args = append(args, p.detachedArgs...)
		p.clearDetached()
	}
	for _, s := range p.spans {
		args = append(args, b[s.start:s.end:s.end])
	}
	return p.setArgs(args)
}

// setArgs records args as the result of Next.
func (p *Parser) setArgs(args [][]byte) [][]byte {
	p.args = args
	p.used = max(p.used, len(args))
	return args
}

// releaseArgs drops all references to the caller's buffer and frees the storage of a large command. It keeps the spans
// of a large command that is still in progress.
func (p *Parser) releaseArgs() {
	clear(p.args[:p.used])
	p.args, p.used = p.args[:0], 0
	if cap(p.args) > maxRetainedArgs {
		p.args = nil
	}
	if cap(p.spans) > maxRetainedArgs && len(p.spans) <= maxRetainedArgs {
		p.spans = append(make([]span, 0, maxRetainedArgs), p.spans...)
	}
}
