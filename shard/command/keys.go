package command

import (
	"math"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// KeyPos locates a key among a command's arguments.
type KeyPos struct {
	Pos    int // index into the arguments; the command name is at 0
	Access KeyAccess
}

// ErrInvalidArgs is the error for arguments from which the keys cannot be determined.
const ErrInvalidArgs reply.Error = "ERR Invalid arguments specified for command"

// HasKeys reports whether the command can take keys.
func (s *Spec) HasKeys() bool {
	for i := range s.Keys {
		if s.Keys[i].Access&NotKey == 0 {
			return true
		}
	}
	return false
}

// Keys appends the positions of a command's keys to dst, in the order of COMMAND GETKEYS and including duplicates.
// len(args) must satisfy info's arity. Every returned position is a valid index into args, even if args is malformed.
//
// Keys returns ErrInvalidArgs if the command requires keys but args does not fully determine them. It still appends the
// keys that it could determine. A router should use those keys and leave the rejection to the handler, which knows the
// right error.
func Keys(info *Info, args [][]byte, dst []KeyPos) ([]KeyPos, error) {
	if info.KeyPos > 0 && info.find == nil {
		if info.KeyPos >= len(args) {
			return dst, ErrInvalidArgs
		}
		return append(dst, KeyPos{info.KeyPos, info.Spec.Keys[0].Access}), nil
	}
	start := len(dst)
	dst, complete := info.Spec.specKeys(args, dst)
	if info.find != nil && !complete {
		dst, complete = info.find(args, dst[:start]), true
	}
	if complete && len(dst) > start {
		return dst, nil
	}
	if lenient := info.Spec.lenientKeys(args, dst[:start]); len(lenient) > start {
		return lenient, nil
	}
	if !info.HasKeys() || info.Flags&NoMandatoryKeys != 0 {
		return dst[:start], nil
	}
	return dst, ErrInvalidArgs
}

// specKeys finds keys using the command's key specs. complete reports whether every key spec matched the arguments and
// fully described them.
func (s *Spec) specKeys(args [][]byte, dst []KeyPos) (keys []KeyPos, complete bool) {
	complete = true
	for i := range s.Keys {
		spec := &s.Keys[i]
		if spec.Access&NotKey != 0 {
			continue
		}
		first := spec.begin(args)
		if first == 0 {
			complete = complete && !spec.unknown()
			continue
		}
		first, last, ok := spec.bounds(args, first)
		if !ok {
			complete = false
			continue
		}
		for pos := first; pos <= last; pos += spec.Find.Step {
			dst = append(dst, KeyPos{pos, spec.Access})
		}
		complete = complete && !spec.insufficient()
	}
	return dst, complete
}

// begin returns the position at which the search for keys starts, or 0 if the keyword is absent.
func (s *KeySpec) begin(args [][]byte) int {
	if s.Begin.Keyword == "" {
		return s.Begin.Index
	}
	if s.Begin.StartFrom > 0 {
		for i := s.Begin.StartFrom; i < len(args)-1; i++ {
			if equalFold(args[i], s.Begin.Keyword) {
				return i + 1
			}
		}
		return 0
	}
	for i := len(args) + s.Begin.StartFrom; i > 1; i-- {
		if equalFold(args[i], s.Begin.Keyword) {
			return i + 1
		}
	}
	return 0
}

// bounds returns the positions of the first and last key, given the position at which the search starts. If ok is true,
// both are valid indexes into args.
func (s *KeySpec) bounds(args [][]byte, begin int) (first, last int, ok bool) {
	first = begin
	switch {
	case s.Find.ByCount:
		at := begin + s.Find.KeyNum
		if at >= len(args) {
			return 0, 0, false
		}
		count, isNumber := num.ParseInt(args[at])
		if !isNumber || count < 0 || count > int64(len(args)) {
			return 0, 0, false
		}
		first += s.Find.First
		last = first + (int(count)-1)*s.Find.Step
	case s.Find.Last >= 0:
		last = first + s.Find.Last
	case s.Find.Limit == 0:
		last = len(args) + s.Find.Last
	default:
		last = first + (len(args)-first)/s.Find.Limit + s.Find.Last
	}
	return first, last, last < len(args) && first <= last
}

// lenientKeys mirrors Redis's fallback for a malformed key count such as "+2", " 2" or "2x": it uses the number at the
// start of the argument. Keys found this way have no access flags.
func (s *Spec) lenientKeys(args [][]byte, dst []KeyPos) []KeyPos {
	store, counted := 0, (*KeySpec)(nil)
	for i := range s.Keys {
		if s.Keys[i].Find.ByCount {
			counted = &s.Keys[i]
		} else {
			store = s.Keys[i].Begin.Index
		}
	}
	if counted == nil || counted.Find.Step != 1 { // MSETEX has no such fallback.
		return dst
	}
	first := counted.Begin.Index + counted.Find.First
	at := counted.Begin.Index + counted.Find.KeyNum
	if at >= len(args) || first > len(args) {
		return dst
	}
	count := int(leadingInt(args[at]))
	if count < 1 || count > len(args)-first {
		return dst
	}
	for i := range count {
		dst = append(dst, KeyPos{Pos: first + i})
	}
	if store > 0 {
		dst = append(dst, KeyPos{Pos: store})
	}
	return dst
}

// leadingInt parses a decimal number at the start of b like C's atoi: it skips leading white space and ignores whatever
// follows the digits. The 64-bit result is truncated to 32 bits.
func leadingInt(b []byte) int32 {
	i := 0
	for i < len(b) && (b[i] == ' ' || ('\t' <= b[i] && b[i] <= '\r')) {
		i++
	}
	negative := false
	if i < len(b) && (b[i] == '-' || b[i] == '+') {
		negative = b[i] == '-'
		i++
	}
	v := int64(0)
	for ; i < len(b) && '0' <= b[i] && b[i] <= '9'; i++ {
		digit := int64(b[i] - '0')
		if v > (math.MaxInt64-digit)/10 {
			if negative {
				return 0 // low half of math.MinInt64
			}
			return -1 // low half of math.MaxInt64
		}
		v = v*10 + digit
	}
	if negative {
		v = -v
	}
	return int32(v)
}

// equalFold reports whether its arguments are equal, ignoring the case of ASCII letters.
func equalFold(word []byte, keyword string) bool {
	if len(word) != len(keyword) {
		return false
	}
	for i := range word {
		if lowerByte(word[i]) != lowerByte(keyword[i]) {
			return false
		}
	}
	return true
}

func lowerByte(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}
