package resp

import "github.com/troupedb/troupe/shard/argbuf"

// inline parses one line as an inline command and returns its size in bytes, or 0 if the line is incomplete. An empty
// line produces no arguments.
func (p *Parser) inline(b []byte, lim *Limits) (int, *ProtocolError) {
	newline, err := p.lineEnd(b, '\n', lim.MaxInline, ErrInlineSize)
	if newline < 0 {
		return 0, err
	}
	line := b[:newline]
	if newline > 0 && line[newline-1] == '\r' {
		line = line[:newline-1]
	}
	if !argbuf.SplitInPlace(line, func(from, to int) { p.spans = append(p.spans, span{from, to}) }) {
		return 0, ErrUnbalanced
	}
	p.resetPos()
	return newline + 1, nil
}
