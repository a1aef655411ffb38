package call

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/work"
)

// maxLoadedRows is the number of rows whose documents the coordinator requests at a time.
const maxLoadedRows = 4096

// merge is one attempt at a search on its coordinator.
type merge struct {
	*search
	parts  Parts
	budget *work.Budget

	total   int
	highest float64 // of the scores
	rows    []row
}

func (q *search) Coordinate(parts Parts, budget *work.Budget, out *reply.Writer) error {
	m := merge{search: q, parts: parts, budget: budget}
	if err := m.gather(); err != nil {
		return err
	}
	if err := m.choose(); err != nil {
		return err
	}
	for rows := range slices.Chunk(m.rows, maxLoadedRows) {
		if err := m.load(rows); err != nil {
			return err
		}
	}
	return m.write(out)
}

// round runs a round, and reserves the memory of its responses. It returns none if there are no requests.
func (m *merge) round(requests [][]byte) ([][]byte, error) {
	if argbuf.Size(requests) == 0 {
		return nil, nil
	}
	responses, err := m.parts.Round(requests)
	if err != nil {
		return nil, err
	}
	return responses, m.budget.Reserve(argbuf.Size(responses))
}

// listing is the progress of one part's list.
type listing struct{ received, length int }

// gather receives the lists of all parts.
func (m *merge) gather() error {
	n := m.parts.Len()
	requests, lists := slices.Repeat([][]byte{AppendInt([]byte{opList}, n)}, n), make([]listing, n)
	for {
		responses, err := m.round(requests)
		if err != nil || responses == nil {
			return err
		}
		for part, response := range responses {
			if requests[part] == nil {
				continue
			}
			if err := m.addPage(part, &lists[part], response); err != nil {
				return err
			}
			if lists[part].received >= lists[part].length {
				requests[part] = nil
			}
		}
	}
}

func (m *merge) addPage(part int, list *listing, response []byte) error {
	d := Decoder{Rest: response}
	if list.received == 0 {
		m.total, m.highest, list.length = m.total+d.Int(), max(m.highest, d.Float()), d.Int()
		m.rows = slices.Grow(m.rows, min(list.length, maxLoadedRows))
	}
	before := list.received
	for ; len(d.Rest) > 0; list.received++ {
		r := d.row()
		r.part, r.position = part, list.received
		m.rows = append(m.rows, r)
	}
	added := list.received - before
	if d.Err != nil || added == 0 && list.length > 0 {
		return ErrMalformed
	}
	return cmp.Or(m.budget.Reserve(added*rowBytes), m.budget.Spend(added))
}

// choose keeps only the rows of the reply, in their order.
func (m *merge) choose() (err error) {
	span := m.budget.Begin("Sorter")
	if m.nearest != none {
		m.rows, err = best(m.rows, m.options.Request.Query.KNN.K, compareDistances, m.budget)
		if err != nil {
			return err
		}
		m.total, m.highest = len(m.rows), 0
		for i := range m.rows {
			m.highest = max(m.highest, m.rows[i].Score)
		}
	}
	m.rows, err = best(m.rows, m.offset+m.limit, m.compare, m.budget)
	m.rows = m.rows[min(m.offset, len(m.rows)):]
	span.End(len(m.rows))
	return err
}

// load fetches the documents that the rows lack.
func (m *merge) load(rows []row) error {
	for m.needsDocuments() && slices.ContainsFunc(rows, row.lacksDocument) {
		requests, waiting := make([][]byte, m.parts.Len()), make([][]*row, m.parts.Len())
		for i, r := range rows {
			if !r.lacksDocument() {
				continue
			}
			if requests[r.part] == nil {
				requests[r.part] = []byte{opLoad}
			}
			requests[r.part] = AppendInt(requests[r.part], r.position)
			waiting[r.part] = append(waiting[r.part], &rows[i])
		}
		responses, err := m.round(requests)
		for part := 0; err == nil && part < len(responses); part++ {
			err = assignDocuments(waiting[part], responses[part])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r row) lacksDocument() bool { return len(r.loaded) < countBytes }

// assignDocuments decodes the response to opLoad.
func assignDocuments(waiting []*row, response []byte) error {
	d := Decoder{Rest: response}
	for _, r := range waiting {
		r.loaded = d.Bytes()
		if r.lacksDocument() {
			return ErrMalformed
		}
		if len(d.Rest) == 0 {
			break
		}
	}
	return nil
}
