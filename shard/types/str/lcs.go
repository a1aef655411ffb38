package str

import (
	"math"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Error replies of LCS.
const (
	errLCSBoth   reply.Error = "ERR If you want both the length and indexes, please just use IDX."
	errLCSLong   reply.Error = "ERR String too long for LCS"
	errLCSMemory reply.Error = "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len"
)

// LCS is one execution of the LCS command, after both strings have been read.
type LCS struct {
	a, b                                  []byte
	wantLength, wantIndexes, withMatchLen bool
	minMatch                              int64
}

// lcsMatch is a common substring of n bytes, at offsets a and b of the two strings.
type lcsMatch struct{ a, b, n int }

// NewLCS parses the LCS options and prepares the comparison of a and b. It writes the error reply if the options are
// invalid, or if the dynamic programming table would exceed maxBytes.
func NewLCS(a, b []byte, options [][]byte, maxBytes int64, out *reply.Writer) (l *LCS, ok bool) {
	l = &LCS{a: a, b: b}
	if errReply := l.parse(options); errReply != "" {
		out.Error(errReply)
		return nil, false
	}
	if len(a) >= math.MaxUint32-1 || len(b) >= math.MaxUint32-1 {
		out.Error(errLCSLong)
		return nil, false
	}
	// Redis uses 4 bytes per cell. Troupe's table is smaller, but the same limit applies.
	if cells := uint64(len(a)+1) * uint64(len(b)+1); cells > uint64(maxBytes)/4 {
		out.Error(errLCSMemory)
		return nil, false
	}
	return l, true
}

// Cost returns the cost of the computation, measured in element reads.
func (l *LCS) Cost() int {
	const cellsPerElementCost = 16
	return len(l.a) * len(l.b) / cellsPerElementCost
}

// Write computes the result and writes the reply.
func (l *LCS) Write(out *reply.Writer) {
	length, dirs := lcsTable(l.a, l.b)
	switch {
	case l.wantIndexes:
		l.writeMatches(out, lcsMatches(l.a, l.b, dirs), length)
	case l.wantLength:
		out.Int(int64(length))
	default:
		out.Bulk(lcsText(l.a, lcsMatches(l.a, l.b, dirs), length))
	}
}

func (l *LCS) parse(options [][]byte) reply.Error {
	for i := 0; i < len(options); i++ {
		switch {
		case engine.IsKeyword(options[i], "IDX"):
			l.wantIndexes = true
		case engine.IsKeyword(options[i], "LEN"):
			l.wantLength = true
		case engine.IsKeyword(options[i], "WITHMATCHLEN"):
			l.withMatchLen = true
		case engine.IsKeyword(options[i], "MINMATCHLEN") && i+1 < len(options):
			i++
			var ok bool
			if l.minMatch, ok = num.ParseInt(options[i]); !ok {
				return reply.ErrNotInteger
			}
		default:
			return reply.ErrSyntax
		}
	}
	if l.wantLength && l.wantIndexes {
		return errLCSBoth
	}
	return ""
}

// lcsDirections stores one bit per pair of prefixes (i, j), which tells backtracking where to go from that cell. The
// bit is set if dropping a byte from the first string keeps a longer common subsequence than dropping one from the
// second.
type lcsDirections struct {
	bits  []uint64
	width int
}

func (d *lcsDirections) set(i, j int) {
	bit := i*d.width + j
	d.bits[bit/64] |= 1 << (bit % 64)
}

func (d *lcsDirections) has(i, j int) bool {
	bit := i*d.width + j
	return d.bits[bit/64]>>(bit%64)&1 != 0
}

// lcsTable returns the length of the longest common subsequence and the directions for reconstructing it.
func lcsTable(a, b []byte) (length int, dirs *lcsDirections) {
	dirs = &lcsDirections{bits: make([]uint64, (len(a)*len(b)+63)/64), width: len(b)}
	above, current := make([]uint32, len(b)+1), make([]uint32, len(b)+1)
	for i, x := range a {
		for j, y := range b {
			switch {
			case x == y:
				current[j+1] = above[j] + 1
			case above[j+1] > current[j]:
				current[j+1] = above[j+1]
				dirs.set(i, j)
			default:
				current[j+1] = current[j]
			}
		}
		above, current = current, above
	}
	return int(above[len(b)]), dirs
}

// lcsMatches backtracks from the ends of both strings and returns the common substrings, last first.
func lcsMatches(a, b []byte, dirs *lcsDirections) (matches []lcsMatch) {
	i, j := len(a), len(b)
	run := lcsMatch{}
	for i > 0 && j > 0 {
		if a[i-1] == b[j-1] {
			i, j = i-1, j-1
			run = lcsMatch{i, j, run.n + 1}
			continue
		}
		if run.n > 0 {
			matches = append(matches, run)
			run = lcsMatch{}
		}
		if dirs.has(i-1, j-1) {
			i--
		} else {
			j--
		}
	}
	if run.n > 0 {
		matches = append(matches, run)
	}
	return matches
}

func lcsText(a []byte, matches []lcsMatch, length int) []byte {
	text := make([]byte, 0, length)
	for i := len(matches) - 1; i >= 0; i-- {
		m := &matches[i]
		text = append(text, a[m.a:m.a+m.n]...)
	}
	return text
}

func (l *LCS) writeMatches(out *reply.Writer, matches []lcsMatch, length int) {
	kept := matches[:0]
	for _, m := range matches {
		if int64(m.n) >= l.minMatch {
			kept = append(kept, m)
		}
	}
	out.Map(2)
	out.BulkString("matches")
	out.Array(len(kept))
	for _, m := range kept {
		if l.withMatchLen {
			out.Array(3)
		} else {
			out.Array(2)
		}
		for _, start := range []int{m.a, m.b} {
			out.Array(2)
			out.Int(int64(start))
			out.Int(int64(start + m.n - 1))
		}
		if l.withMatchLen {
			out.Int(int64(m.n))
		}
	}
	out.BulkString("len")
	out.Int(int64(length))
}
