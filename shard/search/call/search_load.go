package call

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

// loader encodes the parts of a row that come from its document, in the client's protocol.
type loader struct {
	*search
	now    int64
	fields document.Buffer
	// visit is the method write, which is bound only once.
	visit func(document.Document) error

	// These fields describe the current row.
	hit     index.Hit
	out     reply.Writer // the explanation and the payload, if they are wanted, followed by names and values
	content int          // the offset of the first name
	count   int          // of the names
	named   []string     // the properties that out has, which hide the fields with the same names
	work    int          // see Document.Work
}

// appendLoaded appends row.loaded for a hit, which is loader.count followed by loader.out.
func (s *searchServer) appendLoaded(dst []byte, hit index.Hit, budget *work.Budget) ([]byte, error) {
	defer budget.Begin("Loader").End(1)
	if s.loader == nil {
		s.loader = newLoader(s.search, s.reader.Now())
	}
	l := s.loader
	l.hit, l.out.Buf, l.count, l.work = hit, l.out.Buf[:countBytes], 0, 0
	if err := s.encodeRow(budget); err != nil {
		return nil, err
	}
	binary.LittleEndian.PutUint32(l.out.Buf, uint32(l.count))
	return AppendBytes(dst, l.out.Buf), budget.Spend(loadWork + l.work + len(l.out.Buf)/bytesPerWork)
}

func (s *searchServer) encodeRow(budget *work.Budget) error {
	if s.explainsScores {
		if err := s.explainScore(budget); err != nil {
			return err
		}
	}
	if err := s.loader.load(s.reader); err != nil || s.styles == nil {
		return err
	}
	return s.applyStyles(budget)
}

const countBytes = 4

func newLoader(q *search, now int64) *loader {
	l := &loader{search: q, now: now, out: reply.Writer{Buf: make([]byte, 0, usualRowBytes), Proto: reply.RESP2}}
	if q.resp3 {
		l.out.Proto = reply.RESP3
	}
	l.visit = l.write
	return l
}

// load encodes the current row. It does not visit the shard if the row has only its key and distances.
func (l *loader) load(r Reader) error {
	hasPath := func(p property) bool { return p.path != nil }
	if l.withPayloads || l.withContent && (l.returnsAll || slices.ContainsFunc(l.returned, hasPath)) {
		return r.Load(l.hit, l.visit)
	}
	return l.write(document.Document{})
}

func (l *loader) write(doc document.Document) error {
	doc.Work, doc.AllMatches = &l.work, l.format != FirstMatch
	if err := l.writePayload(doc); err != nil || !l.withContent {
		return err
	}
	l.content, l.named = len(l.out.Buf), l.named[:0]
	for i := range l.returned {
		if err := l.writeProperty(doc, &l.returned[i]); err != nil {
			return err
		}
	}
	if !l.returnsAll {
		return nil
	}
	return l.fields.LoadAll(doc, l.now, func(name []byte, v document.Value) {
		if !slices.Contains(l.named, string(name)) && !isSetting(l.options.def, name) {
			l.out.Bulk(name)
			l.writeValue(v)
			l.count++
		}
	})
}

// isSetting reports whether a field holds the language, score or payload of a document. A row leaves those out.
func isSetting[T string | []byte](def *schema.Index, name T) bool {
	is := func(path *schema.Path) bool { return path != nil && string(path.Bytes()) == string(name) }
	return is(def.LanguageField) || is(def.ScoreField) || is(def.PayloadField)
}

func (l *loader) writePayload(doc document.Document) (err error) {
	if !l.withPayloads {
		return nil
	}
	var payload document.Value
	if path := l.options.def.PayloadField; path != nil && !doc.IsJSON() {
		payload, err = doc.Load(path, l.now)
	}
	l.writeValue(payload)
	return err
}

func (l *loader) writeProperty(doc document.Document, p *property) error {
	v, err := l.value(doc, p)
	switch {
	case err != nil || v.Kind == document.Missing:
		return err
	case len(l.out.Buf)+v.Size() > document.MaxLoadBytes:
		return document.ErrTooLarge
	}
	if l.returnsAll {
		l.named = append(l.named, p.name)
	}
	l.out.BulkString(p.name)
	l.writeValue(v)
	l.count++
	return nil
}

func (l *loader) value(doc document.Document, p *property) (v document.Value, err error) {
	if p.distance != none {
		if distance := l.hit.Distances[p.distance]; !math.IsNaN(distance) {
			v = document.Value{Kind: document.Number, Number: distance}
		}
		return v, nil
	}
	if p.path == nil {
		return document.Value{Kind: document.Text, Text: []byte(l.hit.Key)}, nil
	}
	v, err = doc.LoadField(p.path, p.field, l.now)
	isVerbatim := l.returnsAll && p.name == string(p.path.Bytes()) // It stands for a field of the whole hash.
	if p.field != nil && p.field.Type == schema.Numeric && !isVerbatim {
		v = v.AsNumber()
	}
	return v, err
}

func (l *loader) writeValue(v document.Value) {
	switch {
	case v.Matches != nil:
		l.format.WriteMatches(&l.out, v.Matches)
	case v.Kind == document.Text:
		l.out.Bulk(v.Text)
	case v.Kind == document.Number:
		l.format.WriteNumber(&l.out, v.Number)
	default:
		l.out.Null()
	}
}
