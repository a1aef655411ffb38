package topology

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Limits on key patterns. They are low because every key is compared with every pattern.
const (
	MaxKeyPatterns     = 16
	MaxKeyPatternBytes = 128
)

// Errors of NewKeyPatterns and KeyPatterns.Begin.
var (
	ErrTooManyKeyPatterns = fmt.Errorf("a cluster can have at most %d key patterns", MaxKeyPatterns)
	ErrKeyPatternChanging = errors.New("another key pattern is being changed; retry when that has finished")
)

// KeyPattern matches the beginning of a key. Each * stands for the bytes before the next occurrence of the text that
// follows it, so bull:*: matches the first ten bytes of bull:mail:42:lock. A key therefore matches if and only if it
// matches the glob that consists of the pattern and another *.
type KeyPattern struct {
	text  string
	parts [][]byte // the text between the stars; only the first part can be empty
}

// ParseKeyPattern parses a key pattern. Its errors are meant for operators.
func ParseKeyPattern(text string) (*KeyPattern, error) {
	invalid := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune("?[]{}\\\"'`", r) }
	var problem string
	switch {
	case text == "" || len(text) > MaxKeyPatternBytes:
		problem = fmt.Sprintf("it must have 1 to %d bytes", MaxKeyPatternBytes)
	case strings.ContainsFunc(text, invalid):
		problem = "it must be printable ASCII without spaces, quotes, brackets, braces, backslashes or question marks"
	case strings.HasSuffix(text, "*") || strings.Contains(text, "**"):
		problem = "each * must be followed by the text that ends it, as in bull:*:"
	default:
		return &KeyPattern{text, bytes.Split([]byte(text), []byte("*"))}, nil
	}
	return nil, fmt.Errorf("invalid key pattern %.40q: %s", text, problem)
}

// String returns the text of the pattern.
func (p *KeyPattern) String() string { return p.text }

// Match returns the length of the part of key that matches, or 0 if the key does not match.
func (p *KeyPattern) Match(key []byte) int {
	if !bytes.HasPrefix(key, p.parts[0]) {
		return 0
	}
	n := len(p.parts[0])
	for _, part := range p.parts[1:] {
		at := bytes.Index(key[n:], part)
		if at < 0 {
			return 0
		}
		n += at + len(part)
	}
	return n
}

// KeyPatterns is one version of a cluster's key patterns. The longest part of a key that one of them matches acts as
// the key's hash tag, unless the key has a hash tag in braces. KeyPatterns is immutable. A nil pointer is version 0,
// which has no patterns.
//
// A pattern is added or removed in two steps. Begin returns a version in which the pattern is changing, and shards
// refuse the keys that match it. Commit follows once no such key exists, and Abort otherwise. The version is odd
// exactly while a pattern is changing. See docs/internals/key-patterns.md.
type KeyPatterns struct {
	version  uint64
	active   []*KeyPattern // sorted by text
	changing *KeyPattern
}

// NewKeyPatterns returns the key patterns of a new cluster, or nil if there are none.
func NewKeyPatterns(texts ...string) (ps *KeyPatterns, err error) {
	for _, text := range texts {
		if ps.Has(text) {
			continue
		}
		if ps, err = ps.Begin(text); err != nil {
			return nil, err
		}
		ps = ps.Commit()
	}
	return ps, nil
}

// Version returns a number that increases with each call of Begin, Commit or Abort.
func (ps *KeyPatterns) Version() uint64 {
	if ps == nil {
		return 0
	}
	return ps.version
}

// Generation returns the number of changes that have ended. Every key has the same slot throughout a generation.
func (ps *KeyPatterns) Generation() uint64 { return ps.Version() / 2 }

// Active returns the patterns that are in force, sorted by text. The caller must not modify the result.
func (ps *KeyPatterns) Active() []*KeyPattern {
	if ps == nil {
		return nil
	}
	return ps.active
}

// Changing returns the pattern that is being added or removed, or nil. It is being removed if it is also active.
func (ps *KeyPatterns) Changing() *KeyPattern {
	if ps == nil {
		return nil
	}
	return ps.changing
}

// Has reports whether the pattern with the given text is in force.
func (ps *KeyPatterns) Has(text string) bool {
	return slices.ContainsFunc(ps.Active(), func(p *KeyPattern) bool { return p.text == text })
}

// SameActive reports whether both versions have the same patterns in force.
func (ps *KeyPatterns) SameActive(other *KeyPatterns) bool {
	return slices.EqualFunc(ps.Active(), other.Active(), func(a, b *KeyPattern) bool { return a.text == b.text })
}

// Match returns the length of the longest part of key that an active pattern matches, or 0 if there is none.
func (ps *KeyPatterns) Match(key []byte) (n int) {
	for _, p := range ps.Active() {
		n = max(n, p.Match(key))
	}
	return n
}

// Begin returns the next version, in which the given pattern is being removed if it is in force, and added otherwise.
func (ps *KeyPatterns) Begin(text string) (*KeyPatterns, error) {
	p, err := ParseKeyPattern(text)
	switch {
	case err != nil:
		return nil, err
	case ps.Changing() != nil:
		return nil, ErrKeyPatternChanging
	case !ps.Has(text) && len(ps.Active()) >= MaxKeyPatterns:
		return nil, ErrTooManyKeyPatterns
	}
	return &KeyPatterns{version: ps.Version() + 1, active: ps.Active(), changing: p}, nil
}

// Commit returns the next version, in which the change is complete. A pattern must be changing.
func (ps *KeyPatterns) Commit() *KeyPatterns {
	active := slices.Clone(ps.active)
	at, found := slices.BinarySearchFunc(active, ps.changing.text, func(p *KeyPattern, text string) int {
		return strings.Compare(p.text, text)
	})
	if found {
		active = slices.Delete(active, at, at+1)
	} else {
		active = slices.Insert(active, at, ps.changing)
	}
	return &KeyPatterns{version: ps.version + 1, active: active}
}

// Abort returns the next version, in which the change has been abandoned. A pattern must be changing.
func (ps *KeyPatterns) Abort() *KeyPatterns {
	return &KeyPatterns{version: ps.version + 1, active: ps.active}
}

// Encode returns the version, the changing pattern if there is one, and the active patterns, separated by spaces.
// Version 0 is the empty string. The encoding is stored on disk.
func (ps *KeyPatterns) Encode() string {
	if ps == nil {
		return ""
	}
	fields := []string{strconv.FormatUint(ps.version, 10)}
	if ps.changing != nil {
		fields = append(fields, ps.changing.text)
	}
	for _, p := range ps.active {
		fields = append(fields, p.text)
	}
	return strings.Join(fields, " ")
}

var errKeyPatterns = errors.New("malformed key patterns")

// DecodeKeyPatterns decodes the result of KeyPatterns.Encode, which need not be trusted.
func DecodeKeyPatterns(encoded string) (*KeyPatterns, error) {
	if encoded == "" {
		return nil, nil
	}
	fields := strings.SplitN(encoded, " ", MaxKeyPatterns+2)
	version, err := strconv.ParseUint(fields[0], 10, 63)
	firstActive := 1 + int(version%2)
	if err != nil || version == 0 || len(fields) < firstActive {
		return nil, errKeyPatterns
	}
	ps, err := NewKeyPatterns(fields[firstActive:]...)
	if err == nil && firstActive > 1 {
		ps, err = ps.Begin(fields[1])
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errKeyPatterns, err)
	}
	return &KeyPatterns{version: version, active: ps.Active(), changing: ps.Changing()}, nil
}
