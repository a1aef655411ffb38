package call

import (
	"sort"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/highlight"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

// styles says how HIGHLIGHT and SUMMARIZE change the values of a row.
type styles struct {
	byName map[string]styledField // by the name in the reply
	others highlight.Style
}

type styledField struct {
	field int // the position in the schema, or none
	style highlight.Style
}

func (p *searchParser) parseStyle(keyword string) error {
	if p.highlights == nil {
		p.highlights = &highlight.Options{}
	}
	return p.highlights.Parse(keyword, &p.Scanner)
}

// resolveStyles must follow resolveReturned.
func (p *searchParser) resolveStyles() error {
	o, def := p.highlights, p.options.def
	switch {
	case o == nil:
		return nil
	case def.NoHighlight:
		return reply.Error("Cannot use HIGHLIGHT/SUMMARIZE because NOOFSETS was specified at index level")
	case def.OnJSON:
		return reply.Error("HIGHLIGHT/SUMMARIZE is not supported with JSON indexes")
	case !p.withContent:
		return nil
	}
	p.styles = &styles{byName: map[string]styledField{}}
	switch {
	case !p.returnsAll:
		return p.styleReturned()
	case len(o.Fields) > 0:
		return p.styleListed()
	}
	p.styles.others = o.Default
	for i := range def.Fields {
		if f := &def.Fields[i]; f.Type == schema.Text && !f.NoIndex {
			p.setStyle(string(f.Path.Bytes()), f)
		}
	}
	return p.styleReturned()
}

func (p *searchParser) setStyle(name string, f *schema.Field) {
	p.styles.byName[name] = styledField{f.Number, p.highlights.Styles[f.Name].Or(p.highlights.Default)}
}

// styleReturned styles the properties of a row, apart from its key and distances.
func (p *searchParser) styleReturned() error {
	for _, returned := range p.returned {
		switch {
		case returned.field != nil:
			p.setStyle(returned.name, returned.field)
		case returned.path == nil:
			p.styles.byName[returned.name] = styledField{field: none}
		case p.highlights.Styles[returned.name].Or(p.highlights.Default) != highlight.Style{}:
			return option.Errorf("Property `%s` is not in schema", returned.name)
		}
	}
	return nil
}

// styleListed styles only the fields in FIELDS. As in RediSearch, they precede the rest of the document.
func (p *searchParser) styleListed() error {
	for _, name := range p.highlights.Fields {
		f := p.options.def.Field(name)
		if f == nil {
			return option.Errorf("No such property `%s`", name)
		}
		name = string(f.Path.Bytes())
		p.setStyle(name, f)
		if find(p.returned, name) == none && !isSetting(p.options.def, name) {
			p.returned = append(p.returned, property{name: name, distance: none, path: f.Path, field: f})
		}
	}
	return nil
}

// highlighter rewrites the rows of a loader after the shard's lock has been released.
type highlighter struct {
	highlight.Formatter
	words    []index.Word // of the current row
	original []byte       // a copy of its names and values
}

// applyStyles rewrites the names and values of the current row.
func (s *searchServer) applyStyles(budget *work.Budget) error {
	defer budget.Begin("Highlighter").End(1)
	if s.highlighter == nil {
		s.highlighter = &highlighter{Formatter: highlight.NewFormatter(s.options.def.StopWords)}
	}
	h, l := s.highlighter, s.loader
	err := s.reader.Inspect(func(*index.Index) (err error) {
		h.words, err = s.details.Words(h.words, l.hit.ID, budget)
		return err
	})
	h.original, l.out.Buf = append(h.original[:0], l.out.Buf[l.content:]...), l.out.Buf[:l.content]
	for rest := h.original; err == nil && len(rest) > 0; {
		var name, value reply.Value
		name, rest = reply.Parse(rest)
		value, rest = reply.Parse(rest)
		err = h.write(&l.out, name.Bulk, value.Bulk, s.styles, budget)
	}
	return err
}

func (h *highlighter) write(out *reply.Writer, name, value []byte, all *styles, budget *work.Budget) error {
	f, found := all.byName[string(name)]
	if !found {
		f = styledField{none, all.others}
	}
	start := sort.Search(len(h.words), func(i int) bool { return h.words[i].Field >= f.field })
	end := sort.Search(len(h.words), func(i int) bool { return h.words[i].Field > f.field })
	value, err := h.Format(value, h.words[start:end], f.style, budget)
	switch {
	case err != nil:
		return err
	case len(out.Buf)+len(value) > document.MaxLoadBytes:
		return highlight.ErrTooLarge
	}
	out.Bulk(name)
	out.Bulk(value)
	return budget.Spend(1)
}
