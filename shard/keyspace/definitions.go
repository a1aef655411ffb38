package keyspace

import (
	"cmp"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
	"strings"
	"unique"

	"github.com/zeebo/xxh3"
)

// Every shard stores the same table of named definitions, such as those of search indexes. The table is shard data and
// not in the catalog, because a flush must delete it atomically with the keys.

// DefinitionKind separates the names of different kinds of definition. Its values are stored, and must never change.
type DefinitionKind byte

// These are the kinds of definition, which package definitions interprets.
const (
	// IndexDefinition is a search index. Its value is the result of schema.Index.Encode.
	IndexDefinition DefinitionKind = iota + 1
	// PreviousIndexDefinition is the IndexDefinition from before FT.ALTER, which queries use until the altered index
	// has been built.
	PreviousIndexDefinition
	// AliasDefinition is another name for an index. Its value is the index's name.
	AliasDefinition
	// SynonymDefinition holds synonyms of an index.
	SynonymDefinition
	// DictionaryDefinition holds words of a dictionary for spelling correction.
	DictionaryDefinition
)

// MaxDefinitionBytes limits Definitions.Size.
const MaxDefinitionBytes = 1 << 20

// definitionOverheadBytes is what a definition adds to Definitions.Size, apart from its name and value.
const definitionOverheadBytes = 64

// ErrDefinitionsTooLarge means that a table would exceed MaxDefinitionBytes.
var ErrDefinitionsTooLarge = errors.New("the schemas, aliases, synonyms and dictionaries would exceed 1 MiB")

// Definitions is an immutable table of definitions. A nil table is empty and has generation 0.
type Definitions struct {
	entries    []internedDefinition // sorted by kind and name
	generation uint64
	digest     uint64
	size       int
}

// internedDefinition lets the shards of a node share the memory of a definition.
type internedDefinition = unique.Handle[Definition]

// Definition is an entry of a table, or a change to one.
type Definition struct {
	Kind        DefinitionKind
	Name, Value string // An empty value stands for a deletion.
}

func compareDefinitions(a, b Definition) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name))
}

func (e Definition) size() int { return definitionOverheadBytes + len(e.Name) + len(e.Value) }

func (e Definition) digest() uint64 {
	return xxh3.HashStringSeed(e.Value, xxh3.HashStringSeed(e.Name, uint64(e.Kind)))
}

func (d *Definitions) orEmpty() Definitions {
	if d == nil {
		return Definitions{}
	}
	return *d
}

// Generation returns a number that each change raises. After a loss of data, different tables can have the same one.
func (d *Definitions) Generation() uint64 { return d.orEmpty().generation }

// Digest returns a checksum of the definitions, without the generation. It is 0 for an empty table.
func (d *Definitions) Digest() uint64 { return d.orEmpty().digest }

// Len returns the number of definitions.
func (d *Definitions) Len() int { return len(d.orEmpty().entries) }

// Size returns the approximate size of the definitions in bytes.
func (d *Definitions) Size() int { return d.orEmpty().size }

// Get returns the value of a definition.
func (d *Definitions) Get(kind DefinitionKind, name string) (value string, ok bool) {
	i, ok := slices.BinarySearchFunc(d.orEmpty().entries, Definition{Kind: kind, Name: name},
		func(e internedDefinition, wanted Definition) int { return compareDefinitions(e.Value(), wanted) })
	if !ok {
		return "", false
	}
	return d.entries[i].Value().Value, true
}

// All yields the name and value of each definition of a kind, in the order of their names.
func (d *Definitions) All(kind DefinitionKind) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for _, handle := range d.orEmpty().entries {
			if e := handle.Value(); e.Kind == kind && !yield(e.Name, e.Value) {
				return
			}
		}
	}
}

// With returns the next generation of the table, in which a definition has the given value, which must not be empty.
// The caller must check the result against MaxDefinitionBytes before it stores it.
func (d *Definitions) With(kind DefinitionKind, name, value string) *Definitions {
	return d.merge(d.Generation()+1, []Definition{{kind, name, value}})
}

// Without returns the next generation of the table, which lacks a definition.
func (d *Definitions) Without(kind DefinitionKind, name string) *Definitions {
	return d.merge(d.Generation()+1, []Definition{{Kind: kind, Name: name}})
}

// Apply returns the next generation of the table, with all of the changes. If several concern the same definition, the
// last one counts. The caller must check the result against MaxDefinitionBytes before it stores it.
func (d *Definitions) Apply(changes []Definition) *Definitions {
	sorted := slices.Clone(changes)
	slices.Reverse(sorted)
	slices.SortStableFunc(sorted, compareDefinitions)
	sorted = slices.CompactFunc(sorted, func(a, b Definition) bool { return compareDefinitions(a, b) == 0 })
	return d.merge(d.Generation()+1, sorted)
}

// Entries returns a copy of all definitions, ordered by kind and name.
func (d *Definitions) Entries() []Definition {
	entries := make([]Definition, d.Len())
	for i := range entries {
		entries[i] = d.entries[i].Value()
	}
	return entries
}

// merge returns the table that results from changes, which must be sorted.
func (d *Definitions) merge(generation uint64, changes []Definition) *Definitions {
	next, rest := d.orEmpty(), d.orEmpty().entries
	next.generation, next.entries = generation, make([]internedDefinition, 0, len(rest)+len(changes))
	for _, c := range changes {
		for ; len(rest) > 0 && compareDefinitions(rest[0].Value(), c) < 0; rest = rest[1:] {
			next.entries = append(next.entries, rest[0])
		}
		if len(rest) > 0 && compareDefinitions(rest[0].Value(), c) == 0 {
			old := rest[0].Value()
			next.digest, next.size, rest = next.digest-old.digest(), next.size-old.size(), rest[1:]
		}
		if c.Value != "" {
			next.entries = append(next.entries, unique.Make(c))
			next.digest, next.size = next.digest+c.digest(), next.size+c.size()
		}
	}
	next.entries = append(next.entries, rest...)
	return &next
}

// Diff returns a patch that turns d into next. It holds the generation of next, followed by the kind, name and value of
// each definition that differs, in order. The patch from the nil table is thus an encoding of next.
func (d *Definitions) Diff(next *Definitions) []byte {
	patch := binary.AppendUvarint(nil, next.Generation())
	add := func(e Definition, value string) {
		patch = appendText(appendText(append(patch, byte(e.Kind)), []byte(e.Name)), []byte(value))
	}
	for from, to := d.orEmpty().entries, next.orEmpty().entries; len(from)+len(to) > 0; {
		switch {
		case len(from) > 0 && len(to) > 0 && from[0] == to[0]:
			from, to = from[1:], to[1:]
		case len(to) == 0 || len(from) > 0 && compareDefinitions(from[0].Value(), to[0].Value()) < 0:
			add(from[0].Value(), "")
			from = from[1:]
		default:
			if len(from) > 0 && compareDefinitions(from[0].Value(), to[0].Value()) == 0 {
				from = from[1:]
			}
			add(to[0].Value(), to[0].Value().Value)
			to = to[1:]
		}
	}
	return patch
}

// Patch returns the table that results from the output of Diff. The patch may be malformed. Values are not validated.
func (d *Definitions) Patch(patch []byte) (*Definitions, error) {
	in := opReader{rest: patch}
	generation, size := in.number(), 0
	var changes []Definition
	for len(in.rest) > 0 {
		c := Definition{DefinitionKind(in.byte()), string(in.byteString()), string(in.byteString())}
		size += c.size()
		switch {
		case len(changes) > 0 && compareDefinitions(changes[len(changes)-1], c) >= 0:
			return nil, errMalformed
		case size > 2*MaxDefinitionBytes: // A patch can delete one full table and add another.
			return nil, ErrDefinitionsTooLarge
		}
		changes = append(changes, c)
	}
	if in.failed {
		return nil, errMalformed
	}
	next := d.merge(generation, changes)
	if next.size > MaxDefinitionBytes {
		return nil, ErrDefinitionsTooLarge
	}
	return next, nil
}

// Encode returns the table as a byte string.
func (d *Definitions) Encode() []byte { return (*Definitions)(nil).Diff(d) }

// DecodeDefinitions reverses Definitions.Encode.
func DecodeDefinitions(encoded []byte) (*Definitions, error) {
	return (*Definitions)(nil).Patch(encoded)
}

// DefinitionObserver is an Observer that must also know when the definitions change.
type DefinitionObserver interface {
	// DefinitionsChange reports that the table previous is about to be replaced by next. Either may be nil.
	DefinitionsChange(previous, next *Definitions)
}

// Definitions returns the keyspace's table, which may be nil.
func (ks *Keyspace) Definitions() *Definitions { return ks.definitions }

// SetDefinitions replaces the table. A saga must hold the lock on all keys to call it, because a SnapshotScan could
// otherwise copy a table that is then rolled back.
func (ks *Keyspace) SetDefinitions(next *Definitions) {
	previous := ks.definitions
	if next == previous {
		return
	}
	if ks.journal != nil {
		ks.journal.savedBytes += previous.indexBytes()
		ks.AddUndo(func() { ks.SetDefinitions(previous) })
	}
	for _, o := range ks.observers {
		if o, ok := o.(DefinitionObserver); ok {
			o.DefinitionsChange(previous, next)
		}
	}
	if ks.IndexSource != nil {
		ks.IndexSource.WillDefine()
	}
	ks.definitions = next
}

// indexBytes returns the memory that the table does not share with other tables.
func (d *Definitions) indexBytes() int {
	const handleBytes = 8
	return handleBytes * cap(d.orEmpty().entries)
}

// ClearDefinitions deletes all definitions, as a command that flushes database 0 must. Flush leaves them alone, because
// it also replays flushes that cover only some slots or that are rolled back.
func (ks *Keyspace) ClearDefinitions() {
	if ks.definitions.Len() > 0 {
		ks.SetDefinitions(&Definitions{generation: ks.definitions.generation + 1})
	}
}

// AppendDefinitions appends an operation that makes an Import apply the output of Definitions.Diff.
func AppendDefinitions(ops, patch []byte) []byte {
	return appendText(append(ops, opDefinitions), patch)
}

// DefinitionsChange implements DefinitionObserver.
func (r *Recorder) DefinitionsChange(previous, next *Definitions) {
	r.ops = AppendDefinitions(r.ops, previous.Diff(next))
}

// copyDefinitions brings the copy's table up to date.
func (s *SnapshotScan) copyDefinitions() {
	if s.definitions != s.ks.definitions {
		s.changes.DefinitionsChange(s.definitions, s.ks.definitions)
		s.definitions = s.ks.definitions
	}
}

// patchDefinitions applies an opDefinitions.
func (imp *Import) patchDefinitions() bool {
	next, err := imp.ks.definitions.Patch(imp.in.byteString())
	if err != nil {
		return false
	}
	if a := imp.archived; a != nil && imp.ks.journal != nil {
		a.copyBudget -= int64(next.indexBytes())
		if a.copyBudget < 0 {
			return false
		}
	}
	imp.ks.SetDefinitions(next)
	return true
}
