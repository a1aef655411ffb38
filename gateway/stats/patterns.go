package stats

import (
	"bytes"
	"cmp"
	"slices"
)

// Limits of what is known of names.
const (
	maxPatterns         = 2000 // names that fit none of them are counted together
	maxSegments         = 4
	maxLargestKeys      = 8       // of the largest
	maxName             = 1 << 10 // bytes of their names
	maxReportedPatterns = 200     // patterns that a node tells of
)

// Others is the pattern of all names for which there is no room.
const OtherPatterns = "(others)"

// Pattern is what keys with names of one form take, such as user:*:cart.
type Pattern struct {
	Name     string `json:"name"`
	Keys     int64  `json:"keys"`
	Bytes    int64  `json:"bytes"`
	Volatile int64  `json:"volatile"` // keys that end at a time
}

func (p *Pattern) add(other *Pattern) {
	p.Keys += other.Keys
	p.Bytes += other.Bytes
	p.Volatile += other.Volatile
}

// Survey is what a node has found out about its keys' names.
type Survey struct {
	At       int64       `json:"at"`   // when it was complete, Unix milliseconds; 0: it is not yet
	Seen     int64       `json:"seen"` // keys that the present walk has looked at
	Total    int64       `json:"of"`   // about how many there are
	Patterns []Pattern   `json:"patterns"`
	Largest  LargestKeys `json:"largest"`
}

// Big is a key that takes much memory.
type KeySize struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
}

// Largest are the largest keys, the first one most.
type LargestKeys []KeySize

// Add counts a key.
func (l *LargestKeys) Add(name []byte, size int64) {
	if len(*l) == maxLargestKeys && size <= (*l)[maxLargestKeys-1].Bytes {
		return
	}
	at, _ := slices.BinarySearchFunc(*l, size, func(k KeySize, size int64) int { return cmp.Compare(size, k.Bytes) })
	*l = slices.Insert(*l, at, KeySize{string(name[:min(len(name), maxName)]), size})
	*l = (*l)[:min(len(*l), maxLargestKeys)]
}

// Patterns adds up keys by the forms of their names.
type Patterns struct {
	all     map[string]*Pattern
	scratch []byte
}

// Add counts a key.
func (p *Patterns) Add(name []byte, size int64, volatile bool) {
	k := Pattern{Keys: 1, Bytes: size}
	if volatile {
		k.Volatile = 1
	}
	p.scratch = appendPattern(p.scratch[:0], name)
	p.count(p.scratch, &k)
}

func (p *Patterns) count(name []byte, k *Pattern) {
	of := p.all[string(name)]
	if of == nil {
		if p.all == nil {
			p.all = map[string]*Pattern{}
		}
		if len(p.all) >= maxPatterns {
			name = []byte(OtherPatterns)
		}
		if of = p.all[string(name)]; of == nil {
			of = &Pattern{Name: string(name)}
			p.all[of.Name] = of
		}
	}
	of.add(k)
}

// Merge adds what another node has found.
func (p *Patterns) Merge(list []Pattern) {
	for i := range list {
		p.count([]byte(list[i].Name), &list[i])
	}
}

// List returns the patterns that take most memory, the first one most, and the rest as one.
func (p *Patterns) List() []Pattern {
	list := make([]Pattern, 0, len(p.all))
	for _, k := range p.all {
		list = append(list, *k)
	}
	slices.SortFunc(list, func(a, b Pattern) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name)) })
	if len(list) > maxReportedPatterns {
		rest := Pattern{Name: OtherPatterns}
		for i := range list[maxReportedPatterns:] {
			rest.add(&list[maxReportedPatterns+i])
		}
		list = append(list[:maxReportedPatterns], rest)
	}
	return list
}

// appendPattern appends the form of a name: its parts between colons, with * for those that number something.
func appendPattern(dst, name []byte) []byte {
	for i := 0; ; i++ {
		part, rest, more := bytes.Cut(name, []byte(":"))
		if i == maxSegments-1 && more {
			return append(dst, '*')
		}
		if bytes.ContainsAny(part, "0123456789@") || len(part) > 40 {
			part = []byte("*")
		}
		dst = append(dst, part...)
		if !more {
			return dst
		}
		dst, name = append(dst, ':'), rest
	}
}
