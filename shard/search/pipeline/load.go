package pipeline

import (
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/schema"
)

// load is a LOAD clause. It only adds to the plan's source.
type load struct {
	all  bool
	args [][]byte
}

func (b *Builder) parseLoad(s *option.Scanner) (err error) {
	l := &load{all: s.Accept("*")}
	b.stages = append(b.stages, l)
	if !l.all {
		l.args, err = s.List()
	}
	if err == option.ErrType {
		err = reply.Error("Expected number of fields or `*`")
	}
	return option.Bad("LOAD", err)
}

func (l *load) open(_ *run, in stream) stream { return in }

func (l *load) bind(b *Builder) error {
	if b.current != b.input {
		return reply.Error("LOAD cannot be applied after projectors or reducers")
	}
	if l.all && !b.input.hasOthers {
		b.input.hasOthers, b.input.othersSlot = true, b.input.reserve()
		for _, c := range b.columns { // The original values replace the normalized ones.
			if b.input.slots[c.field.Name] == c.slot {
				b.loadField(c.field.Name, c.field.Name)
			}
		}
	}
	for s := (&option.Scanner{Args: l.args}); s.Len() > 0; {
		path, name, err := nextLoaded(s)
		if err != nil {
			return err
		}
		// The original value replaces that of a column, which may be normalized.
		if slot, defined := b.input.slots[name]; !defined || b.columnAt(slot) != nil {
			b.loadField(path, name)
		}
	}
	return nil
}

// nextLoaded reads a path and its optional alias.
func nextLoaded(s *option.Scanner) (path, name string, err error) {
	arg, err := s.Bytes()
	path = propertyName(arg)
	hasAlias := s.Accept("AS")
	switch {
	case !hasAlias:
		return path, path, err
	case s.Len() == 0:
		return "", "", reply.Error("LOAD path AS name - must be accompanied with NAME")
	case option.Is(s.Peek(), "AS"):
		return "", "", reply.Error("Alias for LOAD cannot be `AS`")
	}
	name, err = s.Text()
	return path, name, err
}

// loadField defines a property with the original value of a field, a path or the key, and returns its slot.
func (b *Builder) loadField(text, name string) int {
	if slot, ok := b.hidden[text]; ok {
		return b.input.assign(name, slot)
	}
	path, f := b.def.Resolve(text)
	isNumeric := f != nil && f.Type == schema.Numeric
	switch {
	case f == nil && text == "__key":
		return b.input.assign(name, keySlot)
	case f != nil && !b.def.OnJSON && (f.Sortable && f.Unnormalized || isNumeric && !f.NoIndex):
		return b.addColumn(f, name)
	}
	slot := b.input.define(name)
	b.fields = append(b.fields, loadedField{slot, path, f, isNumeric})
	return slot
}
