package str

import (
	"math"
	"math/bits"
	"slices"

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
	const wordsPerElementCost = 16
	return (len(l.a)*(wordsFor(len(l.b))+1) + len(l.b)) / wordsPerElementCost
}

// Memory returns the size in bytes of the table that Write allocates.
func (l *LCS) Memory() int {
	if l.wantLength {
		return 8 * wordsFor(len(l.b))
	}
	return 8 * wordsFor(len(l.b)) * len(l.a)
}

// Write computes the result and writes the reply.
func (l *LCS) Write(out *reply.Writer) {
	table := newLCSTable(l.a, l.b, !l.wantLength)
	switch length := table.length(); {
	case l.wantIndexes:
		l.writeMatches(out, lcsMatches(l.a, l.b, &table), length)
	case l.wantLength:
		out.Int(int64(length))
	default:
		out.Bulk(lcsText(l.a, lcsMatches(l.a, l.b, &table), length))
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

// lcsTable is the dynamic programming table of two strings a and b, with one bit per cell. Bit j of row i is clear if
// a[:i+1] has a longer common subsequence with b[:j+1] than with b[:j].
//
// A row follows from the previous one with one addition and three logical operations per word. See Crochemore,
// Iliopoulos, Pinzon and Reid, "A fast and practical bit-vector algorithm for the longest common subsequence problem"
// (2001).
type lcsTable struct {
	rows  []uint64 // nil if only the length is needed
	words int      // the length of a row
	last  []uint64 // the last row
}

// wordsFor returns the number of words that hold n bits.
func wordsFor(n int) int { return (n + 63) / 64 }

// newLCSTable computes the table. It keeps only the last row unless keepRows is set.
func newLCSTable(a, b []byte, keepRows bool) lcsTable {
	t := lcsTable{words: wordsFor(len(b))}
	t.last = slices.Repeat([]uint64{math.MaxUint64}, t.words)
	if keepRows {
		t.rows = make([]uint64, len(a)*t.words)
	}
	masks, maskOf := occurrences(a, b)
	for i, x := range a {
		row := t.last
		if keepRows {
			row = t.rows[i*t.words:][:t.words]
		}
		nextLCSRow(row, t.last, masks[int(maskOf[x])*t.words:])
		t.last = row
	}
	return t
}

// nextLCSRow computes a row from the one above it, which may be the same memory. mask has the positions in b of the
// row's byte of a.
func nextLCSRow(row, above, mask []uint64) {
	row, mask = row[:len(above)], mask[:len(above)]
	var sum, carry uint64
	for w, v := range above {
		sum, carry = bits.Add64(v, v&mask[w], carry)
		row[w] = sum | v&^mask[w]
	}
}

// occurrences returns a bit mask of the positions in b for each byte of a, and the number of each byte's mask. All
// other bytes share mask 0, because 256 masks could be far larger than the table if a is short.
func occurrences(a, b []byte) (masks []uint64, maskOf [256]uint16) {
	n, words := uint16(1), wordsFor(len(b))
	for _, x := range a {
		if maskOf[x] == 0 {
			maskOf[x] = n
			n++
		}
	}
	masks = make([]uint64, int(n)*words)
	for j, y := range b {
		masks[int(maskOf[y])*words+j/64] |= 1 << (j % 64)
	}
	return masks, maskOf
}

// length returns the length of the longest common subsequence. The unused bits of a row are always set.
func (t *lcsTable) length() (n int) {
	for _, v := range t.last {
		n += bits.OnesCount64(^v)
	}
	return n
}

// needs reports whether every longest common subsequence of a[:i+1] and b[:j+1] uses b[j].
func (t *lcsTable) needs(i, j int) bool { return t.rows[i*t.words+j/64]>>(j%64)&1 == 0 }

// lcsMatches backtracks from the ends of both strings and returns the common substrings, last first. Like Redis, it
// drops a byte of b whenever that is as good as dropping a byte of a.
func lcsMatches(a, b []byte, table *lcsTable) (matches []lcsMatch) {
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
		if table.needs(i-1, j-1) {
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
