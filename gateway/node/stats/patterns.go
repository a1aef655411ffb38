package stats

import (
	"bytes"
	"cmp"
	"slices"
)

// Limits of a key survey.
const (
	maxPatterns         = 2000 // further patterns are counted under OtherPatterns
	maxSegments         = 4
	maxSegmentBytes     = 40 // a longer segment of a key name counts as an ID
	maxLargestKeys      = 8
	maxKeyNameBytes     = 1 << 10 // bytes retained of a large key's name
	maxReportedPatterns = 200     // patterns included in a node's report
)

// OtherPatterns is the pattern that collects all keys beyond the pattern limits.
const OtherPatterns = "(others)"

// Pattern holds the totals for the keys that match one name pattern, such as user:*:cart.
type Pattern struct {
	Name     string `json:"name"`
	Keys     int64  `json:"keys"`
	Bytes    int64  `json:"bytes"`
	Volatile int64  `json:"volatile"` // keys with a TTL
}

func (p *Pattern) add(other *Pattern) {
	p.Keys += other.Keys
	p.Bytes += other.Bytes
	p.Volatile += other.Volatile
}

// Survey is the result of a scan of a node's key names and sizes.
type Survey struct {
	At       int64       `json:"at"`    // completion time in Unix milliseconds; 0 while incomplete
	Seen     int64       `json:"seen"`  // keys visited by the current scan
	Total    int64       `json:"total"` // approximate number of keys
	Patterns []Pattern   `json:"patterns"`
	Largest  LargestKeys `json:"largest"`
}

// KeySize is a key and its memory usage.
type KeySize struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
}

// LargestKeys lists the largest keys, in descending order of size.
type LargestKeys []KeySize

// Add records a key if it is among the largest.
func (l *LargestKeys) Add(name []byte, size int64) {
	if len(*l) == maxLargestKeys && size <= (*l)[maxLargestKeys-1].Bytes {
		return
	}
	index, _ := slices.BinarySearchFunc(*l, size, func(k KeySize, size int64) int { return cmp.Compare(size, k.Bytes) })
	*l = slices.Insert(*l, index, KeySize{string(name[:min(len(name), maxKeyNameBytes)]), size})
	*l = (*l)[:min(len(*l), maxLargestKeys)]
}

// Patterns aggregates keys by name pattern.
type Patterns struct {
	byName  map[string]*Pattern
	scratch []byte
}

// Add counts a key under its pattern.
func (p *Patterns) Add(name []byte, size int64, volatile bool) {
	k := Pattern{Keys: 1, Bytes: size}
	if volatile {
		k.Volatile = 1
	}
	p.scratch = appendPattern(p.scratch[:0], name)
	p.count(p.scratch, &k)
}

func (p *Patterns) count(name []byte, k *Pattern) {
	entry := p.byName[string(name)]
	if entry == nil {
		if p.byName == nil {
			p.byName = map[string]*Pattern{}
		}
		if len(p.byName) >= maxPatterns {
			name = []byte(OtherPatterns)
		}
		if entry = p.byName[string(name)]; entry == nil {
			entry = &Pattern{Name: string(name)}
			p.byName[entry.Name] = entry
		}
	}
	entry.add(k)
}

// Merge adds another node's patterns.
func (p *Patterns) Merge(list []Pattern) {
	for i := range list {
		p.count([]byte(list[i].Name), &list[i])
	}
}

// List returns the patterns in descending order of memory usage. Patterns beyond the first maxReportedPatterns are
// combined into one OtherPatterns entry.
func (p *Patterns) List() []Pattern {
	list := make([]Pattern, 0, len(p.byName))
	for _, k := range p.byName {
		list = append(list, *k)
	}
	slices.SortFunc(list, func(a, b Pattern) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name))
	})
	if len(list) > maxReportedPatterns {
		rest := Pattern{Name: OtherPatterns}
		for i := range list[maxReportedPatterns:] {
			rest.add(&list[maxReportedPatterns+i])
		}
		list = append(list[:maxReportedPatterns], rest)
	}
	return list
}

// appendPattern appends a key name's pattern to dst. The pattern is the name with * in place of each colon-separated
// segment that looks like an ID. If the name has more than maxSegments segments, one * replaces everything from segment
// maxSegments onward.
func appendPattern(dst, name []byte) []byte {
	for i := 0; ; i++ {
		part, rest, hasMore := bytes.Cut(name, []byte(":"))
		if i == maxSegments-1 && hasMore {
			return append(dst, '*')
		}
		if looksLikeID(part) {
			part = []byte("*")
		}
		dst = append(dst, part...)
		if !hasMore {
			return dst
		}
		dst, name = append(dst, ':'), rest
	}
}

// looksLikeID reports whether a part of a key name is likely to identify one entity, rather than a kind of key.
func looksLikeID(part []byte) bool {
	return bytes.ContainsAny(part, "0123456789@") || len(part) > maxSegmentBytes
}
