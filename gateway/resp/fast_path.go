package resp

// fastPath parses the multibulk command at b[0] if it is complete, well-formed and within the limits, which is true of
// nearly all commands. Otherwise it returns size 0, and the incremental parser takes over. It changes no parser state
// other than p.args and p.used.
func (p *Parser) fastPath(b []byte, lim *Limits) (args [][]byte, size int) {
	args, size = ParseComplete(p.args[:0], b, lim)
	args = p.setArgs(args)
	if size == 0 {
		return nil, 0
	}
	return args, size
}

// ParseComplete parses the command at the start of b without a Parser, provided that it is a complete multibulk command
// within the limits. It appends the arguments, which alias b, to args and returns the command's size in bytes. For any
// other input, size is 0 and the caller must fall back to a Parser.
func ParseComplete(args [][]byte, b []byte, lim *Limits) (result [][]byte, size int) {
	if len(b) == 0 || b[0] != '*' {
		return args, 0
	}
	remaining, pos := shortLength(b, 1)
	if pos == 0 || remaining == 0 || lim.checkCount(int64(remaining)) != nil {
		return args, 0
	}
	maxBulk := lim.MaxBulk
	if lim.Unauthenticated {
		maxBulk = min(maxBulk, UnauthMaxBulk)
	}
	if int64(len(b)) > lim.MaxQuery {
		b = b[:max(lim.MaxQuery, 0)]
	}
	for ; remaining > 0; remaining-- {
		if pos >= len(b) || b[pos] != '$' {
			return args, 0
		}
		length, start := shortLength(b, pos+1)
		end := start + length
		if start == 0 || int64(length) > maxBulk || end > len(b)-bulkTrailer {
			return args, 0
		}
		args = append(args, b[start:end:end])
		pos = end + bulkTrailer
	}
	return args, pos
}
