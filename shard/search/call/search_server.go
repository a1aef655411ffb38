package call

import (
	"cmp"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/work"
)

const (
	// eagerBytes is the size up to which one of several parts sends documents that the coordinator may not need.
	eagerBytes = 16 << 10
	// usualRowBytes is the size of a row with a small document.
	usualRowBytes = 256
	// Loading a document takes loadWork, and copying bytesPerWork takes one unit of work.
	loadWork     = 20
	bytesPerWork = 64
	// minBatchRows is the least number of matches that are compared with the best rows at a time.
	minBatchRows = 256
)

// searchServer serves one part of a search.
type searchServer struct {
	*search
	reader     Reader
	hasMatched bool
	rows       []row
	listed     int // the number of rows that have been sent
	// The rows hold this many bytes, and the budget has been charged for their peak.
	held, reserved int
	loader         *loader      // nil until the first load
	highlighter    *highlighter // likewise
	details        index.Details
}

func (s *searchServer) Serve(request []byte, budget *work.Budget) ([]byte, error) {
	d := Decoder{Rest: request}
	op := d.Int()
	switch {
	case len(d.Rest) > 0 && op == opList:
		return s.list(d.Int(), budget)
	case len(d.Rest) > 0 && op == opLoad:
		return s.loadRequested(&d, budget)
	}
	return nil, ErrMalformed
}

func (s *searchServer) list(parts int, budget *work.Budget) (response []byte, err error) {
	if !s.hasMatched {
		response, err = s.match(budget)
		s.hasMatched = true
	}
	first, room := 0, eagerBytes
	if parts == 1 {
		first, room = s.offset, PageBytes
	}
	for ; err == nil && s.listed < len(s.rows) && len(response) < PageBytes; s.listed++ {
		r := &s.rows[s.listed]
		response = r.append(response)
		if s.needsDocuments() && s.listed >= first && s.listed < s.offset+s.limit && len(response) < room {
			response, err = s.appendLoaded(response, r.Hit, budget)
		} else {
			response, err = AppendBytes(response, ""), budget.Spend(1)
		}
	}
	return response, err
}

func (s *searchServer) loadRequested(d *Decoder, budget *work.Budget) (response []byte, err error) {
	for err == nil && len(d.Rest) > 0 && len(response) < PageBytes {
		position := d.Int()
		if d.Err != nil || position >= len(s.rows) {
			return nil, ErrMalformed
		}
		response, err = s.appendLoaded(response, s.rows[position].Hit, budget)
	}
	return response, err
}

// match finds the rows, and returns the beginning of the first response.
func (s *searchServer) match(budget *work.Budget) ([]byte, error) {
	result, err := s.reader.Match(0)
	if err != nil {
		return nil, err
	}
	s.details = result.Details
	highest := 0.0
	for _, hit := range result.Hits {
		highest = max(highest, hit.Score)
	}
	err = s.chooseRows(result.Hits, budget)
	response := make([]byte, 0, min(len(s.rows)*usualRowBytes, eagerBytes))
	return AppendInt(AppendFloat(AppendInt(response, result.Total), highest), len(s.rows)), err
}

// chooseRows turns the hits into rows. If the index has not sorted them, it keeps the best ones after each batch, so
// that it holds only a few sort keys at a time.
func (s *searchServer) chooseRows(hits []index.Hit, budget *work.Budget) (err error) {
	wanted := s.offset + s.limit
	for batch := range slices.Chunk(hits, max(wanted, minBatchRows)) {
		err = s.addRows(batch, budget)
		if err == nil && s.options.Request.Order.By == index.Unordered {
			span, before := budget.Begin("Sorter"), len(s.rows)-len(batch)
			s.rows, err = best(s.rows, wanted, s.compare, budget)
			span.End(len(s.rows) - before)
			s.recount()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// hold accounts for more memory in rows. It reserves only what exceeds the most that they have held so far.
func (s *searchServer) hold(bytes int, budget *work.Budget) error {
	s.held += bytes
	excess := s.held - s.reserved
	if excess <= 0 {
		return nil
	}
	s.reserved = s.held
	return budget.Reserve(excess)
}

// recount accounts for the rows that have been dropped.
func (s *searchServer) recount() {
	s.held = 0
	for i := range s.rows {
		s.held += rowBytes + len(s.rows[i].sortKey.Text)
	}
}

func (s *searchServer) addRows(hits []index.Hit, budget *work.Budget) error {
	if err := s.hold(len(hits)*rowBytes, budget); err != nil {
		return err
	}
	s.rows = slices.Grow(s.rows, len(hits))
	for _, hit := range hits {
		r := row{Hit: hit}
		if s.nearest != none {
			r.distance = hit.Distances[s.nearest]
		}
		if by := s.sortBy; by != nil && by.distance != none && !math.IsNaN(hit.Distances[by.distance]) {
			r.sortKey = index.Value{Kind: index.Number, Number: hit.Distances[by.distance]}
		}
		s.rows = append(s.rows, r)
	}
	switch added := s.rows[len(s.rows)-len(hits):]; {
	case s.sortBy == nil || s.sortBy.distance != none:
		return budget.Spend(len(added))
	case s.sortBy.needsDocument():
		return s.loadSortKeys(added, budget)
	default:
		return s.readSortKeys(added, budget)
	}
}

func (s *searchServer) readSortKeys(rows []row, budget *work.Budget) error {
	return s.reader.Inspect(func(x *index.Index) (err error) {
		for i := 0; err == nil && i < len(rows); i++ {
			rows[i].sortKey = x.Column(rows[i].ID, s.sortBy.field.Number, s.reader.Now())
			err = budget.Spend(1)
		}
		return err
	})
}

func (s *searchServer) loadSortKeys(rows []row, budget *work.Budget) (err error) {
	defer budget.Begin("Sort Key Loader").End(len(rows))
	var key *index.Value
	var spent int
	load := func(doc document.Document) error {
		doc.Work, doc.AllMatches = &spent, s.format != FirstMatch
		v, err := doc.Load(s.sortBy.path, s.reader.Now())
		spent += len(v.Matches) / bytesPerWork
		switch v.Kind {
		case document.Number:
			*key = index.Value{Kind: index.Number, Number: v.Number}
		case document.Text:
			*key = index.Value{Kind: index.Text, Text: string(v.Text)}
		}
		return err
	}
	for i := 0; err == nil && i < len(rows); i++ {
		key, spent = &rows[i].sortKey, loadWork
		err = s.reader.Load(rows[i].Hit, load)
		if err == nil {
			err = cmp.Or(s.hold(len(key.Text), budget), budget.Spend(spent+len(key.Text)/bytesPerWork))
		}
	}
	return err
}
