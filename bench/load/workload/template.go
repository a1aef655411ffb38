package workload

import (
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// Space identifies the range that a placeholder's numbers are drawn from.
type Space uint8

// The spaces a placeholder can draw from.
const (
	KeySpace        Space = iota // one of Shape.Keys keys (or fields, or members)
	CollectionSpace              // one of Shape.Collections lists, hashes, sets, sorted sets
	MemberSpace                  // one of the memberRange members of a small set
	TagSpace                     // one of Shape's hash tags, drawn once per request
	SameSpace                    // one of the collections; drawn once and reused throughout the request
	OnceSpace                    // has one value and no placeholder; used to run a prefill only once
	SeriesSpace                  // the next of the collections that belong to the client; see Sources.ForClient
	TimeSpace                    // the next timestamp for the preceding number of SeriesSpace
	numSpaces
)

// Placeholders in command arguments. KeyPlaceholder is the one that redis-benchmark supports. All have the same length,
// so that digits can replace them in place.
const (
	KeyPlaceholder        = "__rand_int__"
	CollectionPlaceholder = "__rand_col__"
	MemberPlaceholder     = "__rand_mem__"
	TagPlaceholder        = "__rand_tag__"
	SamePlaceholder       = "__rand_one__"
	SeriesPlaceholder     = "__rand_ser__"
	TimePlaceholder       = "__rand_now__"

	// DigitCount is the length of every placeholder and of the number that replaces it.
	DigitCount = len(KeyPlaceholder)
	// MaxNumbers is the number of distinct values that fit in a placeholder.
	MaxNumbers = 1_000_000_000_000
)

// placeholder is the position of one placeholder in the buffer.
type placeholder struct {
	offset int
	space  Space
	repeat bool // reuse the number drawn earlier in the same request
}

// Template is a RESP-encoded pipeline of identical requests. It is ready to send once Patch has filled in the digits.
type Template struct {
	// Bytes is the whole pipeline with zeros in place of the digits. Callers must copy it before patching.
	Bytes []byte
	// Requests is the number of requests in Bytes.
	Requests int
	// Replies is the number of top-level replies that the pipeline produces.
	Replies int

	placeholders []placeholder
}

// Compile encodes a pipeline that repeats request the given number of times. A request is one command, or several
// commands for a transaction. Each command is a list of arguments.
func Compile(request [][]string, pipeline int) *Template {
	t := &Template{Requests: pipeline, Replies: pipeline * len(request)}
	for range pipeline {
		from := len(t.Bytes)
		for _, args := range request {
			t.Bytes = client.AppendCommand(t.Bytes, args...)
		}
		t.findPlaceholders(from)
	}
	return t
}

// findPlaceholders records the placeholders of the request that starts at offset from, and overwrites them with zeros.
func (t *Template) findPlaceholders(from int) {
	text := string(t.Bytes[from:])
	var seen [numSpaces]bool
	for at := 0; ; {
		i := strings.Index(text[at:], "__rand_")
		if i < 0 {
			return
		}
		at += i
		space, ok := spaceOf(text[at:])
		if !ok {
			at++
			continue
		}
		t.placeholders = append(t.placeholders, placeholder{offset: from + at, space: space, repeat: seen[space]})
		seen[space] = space == TagSpace || space == SameSpace
		copy(t.Bytes[from+at:], strings.Repeat("0", DigitCount))
		at += DigitCount
	}
}

func spaceOf(s string) (Space, bool) {
	switch {
	case strings.HasPrefix(s, KeyPlaceholder):
		return KeySpace, true
	case strings.HasPrefix(s, CollectionPlaceholder):
		return CollectionSpace, true
	case strings.HasPrefix(s, MemberPlaceholder):
		return MemberSpace, true
	case strings.HasPrefix(s, TagPlaceholder):
		return TagSpace, true
	case strings.HasPrefix(s, SamePlaceholder):
		return SameSpace, true
	case strings.HasPrefix(s, SeriesPlaceholder):
		return SeriesSpace, true
	case strings.HasPrefix(s, TimePlaceholder):
		return TimeSpace, true
	}
	return 0, false
}

// Sources holds one Source for each Space.
type Sources [numSpaces]Source

// Patch writes fresh numbers into buf, a copy of t.Bytes.
func (t *Template) Patch(buf []byte, sources *Sources) {
	var last [numSpaces]uint64
	for _, s := range t.placeholders {
		if !s.repeat {
			last[s.space] = sources[s.space].Next()
		}
		putDigits(buf[s.offset:s.offset+DigitCount], last[s.space])
	}
}

// putDigits fills dst with the decimal digits of n, padded with leading zeros.
func putDigits(dst []byte, n uint64) {
	i := len(dst) - 1
	for ; n > 0 && i >= 0; i-- {
		q := n / 10
		dst[i] = byte('0' + n - q*10)
		n = q
	}
	for ; i >= 0; i-- {
		dst[i] = '0'
	}
}
