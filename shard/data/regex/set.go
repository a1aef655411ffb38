package regex

// byteSet is a set of bytes.
type byteSet [4]uint64

// setOf returns the bytes in the inclusive ranges that are given as pairs of bytes.
func setOf(ranges string) (s byteSet) {
	for ; ranges != ""; ranges = ranges[2:] {
		s.addRange(ranges[0], ranges[1])
	}
	return s
}

func (s *byteSet) has(b byte) bool { return s[b/64]>>(b%64)&1 != 0 }

func (s *byteSet) addRange(lo, hi byte) {
	for b := uint(lo); b <= uint(hi); b++ {
		s[b/64] |= 1 << (b % 64)
	}
}

func (s byteSet) union(t byteSet) byteSet {
	return byteSet{s[0] | t[0], s[1] | t[1], s[2] | t[2], s[3] | t[3]}
}

func (s byteSet) complement() byteSet { return byteSet{^s[0], ^s[1], ^s[2], ^s[3]} }

// folded returns s with both cases of each ASCII letter that it contains.
func (s byteSet) folded() byteSet {
	const upper, distance = (1<<26 - 1) << ('A' - 64), 'a' - 'A'
	s[1] |= s[1]&upper<<distance | s[1]>>distance&upper
	return s
}

// edges returns the bytes whose membership in s differs from that of the preceding byte.
func (s byteSet) edges() (e byteSet) {
	carry := uint64(0)
	for i, word := range s {
		e[i], carry = word^(word<<1|carry), word>>63
	}
	return e
}

var (
	digits    = setOf("09")
	spaces    = setOf("\t\r  ")
	wordBytes = setOf("09AZ__az")
	newline   = setOf("\n\n")
)

// namedClasses holds the character classes of the POSIX locale.
var namedClasses = map[string]byteSet{
	"alnum": setOf("09AZaz"), "alpha": setOf("AZaz"), "blank": setOf("\t\t  "), "cntrl": setOf("\x00\x1f\x7f\x7f"),
	"digit": digits, "graph": setOf("!~"), "lower": setOf("az"), "print": setOf(" ~"), "punct": setOf("!/:@[`{~"),
	"space": spaces, "upper": setOf("AZ"), "xdigit": setOf("09AFaf"),
}

// escapedSets maps the letters that stand for a set of bytes after a backslash.
var escapedSets = map[byte]byteSet{
	'd': digits, 's': spaces, 'w': wordBytes,
	'D': digits.complement(), 'S': spaces.complement(), 'W': wordBytes.complement(),
	'a': setOf("\a\a"), 'e': setOf("\x1b\x1b"), 'f': setOf("\f\f"),
	'n': newline, 'r': setOf("\r\r"), 't': setOf("\t\t"),
}
