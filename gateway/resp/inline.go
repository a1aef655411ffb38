package resp

import "github.com/troupedb/troupe/shard/argbuf"

// inline reads one line as a command and returns its size in bytes, 0 when the line
// has not ended. An empty line leaves no spans.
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
