package pipeline

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/work"
)

// Every request asks for the next page. A page consists of rows and a trailer, which holds the node's total on its last
// page, and morePages on any other.
const (
	trailerBytes = 8
	morePages    = math.MaxUint64
)

var pageRequest = []byte{0}

// server produces the pages of one node.
type server struct {
	*Aggregate
	run    run
	loader *Loader
	// The matches after the loader's batch are either in hits or in ids.
	hits     []index.Hit
	ids      []index.ID
	position int                      // of the next row in that batch
	onIndex  func(*index.Index) error // the method nextBatch, which is bound only once
	rows     stream                   // nil before the first request
	terms    *index.TermMatcher       // created on demand in each round, because it keeps the budget
}

// NewServer implements call.Call.
func (a *Aggregate) NewServer(r call.Reader) call.Server {
	s := &server{Aggregate: a, loader: a.plan.NewLoader(r)}
	s.onIndex = s.nextBatch
	return s
}

func (s *server) Serve(_ []byte, budget *work.Budget) (page []byte, err error) {
	s.run.Budget, s.terms = budget, nil
	if s.rows == nil {
		result, err := s.loader.reader.Match(0)
		if err != nil {
			return nil, err
		}
		s.hits, s.ids, s.run.total = result.Hits, result.IDs, result.Total
		s.rows = s.run.chain(s.run.profile("Loader", s.next), s.onNodes)
	}
	for len(page) < call.PageBytes {
		row, err := s.rows()
		switch {
		case err != nil:
			return nil, err
		case row == nil:
			return binary.LittleEndian.AppendUint64(page, uint64(s.run.total)), nil
		}
		if size := rowBytes(row); size > cap(page)-len(page) {
			page = slices.Grow(page, len(page)+size) // This copies less than append would.
		}
		page = AppendRow(page, row)
	}
	return binary.LittleEndian.AppendUint64(page, morePages), nil
}

// batchValues is about the number of keys and other values that are read from the index at a time.
const batchValues = 128

func (s *server) nextBatch(x *index.Index) error {
	l := s.loader
	n := min(len(s.hits)+len(s.ids), 1+batchValues/(1+len(l.columns)))
	if len(s.hits) > 0 {
		l.batch, s.hits = s.hits[:n], s.hits[n:]
	} else {
		l.batch, s.ids = x.AppendHits(l.batch[:0], s.ids[:n]), s.ids[n:]
	}
	s.position = 0
	return l.readColumns(x)
}

func (s *server) next() (Row, error) {
	if s.position == len(s.loader.batch) {
		if len(s.hits)+len(s.ids) == 0 {
			return nil, nil
		}
		if err := s.loader.reader.Inspect(s.onIndex); err != nil {
			return nil, err
		}
	}
	hit := &s.loader.batch[s.position]
	row, err := s.loader.loadAt(s.position, s.run.Budget)
	s.position++
	if err != nil {
		return nil, err
	}
	for i, distance := range hit.Distances {
		if !math.IsNaN(distance) {
			row[s.distanceSlots[i]] = expr.Number(distance)
		}
	}
	if s.addsScores {
		row[s.scoreSlot] = expr.Number(hit.Score)
	}
	if input := s.plan.input; input.hasTerms {
		row[input.termsSlot], err = s.matchedTerms(hit.ID)
	}
	return row, err
}

func (s *server) matchedTerms(id index.ID) (expr.Value, error) {
	var values []expr.Value
	err := s.loader.reader.Inspect(func(x *index.Index) error {
		if s.terms == nil {
			s.terms = new(x.TermMatcher(&s.options.Request, s.run.Budget))
		}
		terms, err := s.terms.Terms(id)
		for _, term := range terms[:min(len(terms), expr.MaxTerms)] {
			values = append(values, expr.Text(term))
		}
		return err
	})
	return expr.List(values), err
}

// merger reads the pages of all nodes.
type merger struct {
	*run
	parts call.Parts
	order order
	feeds []feed
}

// A feed holds what the coordinator has received from one node.
type feed struct {
	head     Row // the next row, if hasHead is set
	hasHead  bool
	unread   string
	complete bool // The last page has arrived.
}

func (a *Aggregate) merge(r *run, parts call.Parts) stream {
	m := &merger{run: r, parts: parts, order: a.sent, feeds: make([]feed, parts.Len())}
	for i := range m.feeds {
		m.feeds[i].head = make(Row, a.sentWidth)
	}
	return r.profile("Merger", m.next)
}

func (m *merger) next() (Row, error) {
	var best *feed
	for i := range m.feeds {
		f := &m.feeds[i]
		if err := m.readHead(f); err != nil {
			return nil, err
		}
		if f.hasHead && (best == nil || m.precedes(f, best)) {
			best = f
		}
	}
	if best == nil {
		return nil, nil
	}
	best.hasHead = false
	return best.head, m.Budget.Spend(len(m.feeds) + expr.Cost(rowBytes(best.head)))
}

// precedes prefers the fuller feed if the order allows either, so that all need their next pages in the same round.
func (m *merger) precedes(a, b *feed) bool {
	result, _ := m.order.compare(a.head, b.head)
	return cmp.Or(result, len(b.unread)-len(a.unread)) < 0
}

// readHead gives a feed a head, unless it has ended.
func (m *merger) readHead(f *feed) (err error) {
	if f.hasHead {
		return nil
	}
	if f.unread == "" && !f.complete {
		err = m.fetch()
	}
	if err != nil || f.unread == "" && f.complete {
		return err
	}
	rest, err := ReadRow(f.head, f.unread)
	m.release(len(f.unread) - len(rest))
	f.unread, f.hasHead = rest, true
	return err
}

// fetch gets a page for each feed that will soon need one, so that the nodes work in parallel.
func (m *merger) fetch() error {
	requests := make([][]byte, len(m.feeds))
	for i, f := range m.feeds {
		if !f.complete && len(f.unread) < call.PageBytes/2 {
			requests[i] = pageRequest
		}
	}
	pages, err := m.parts.Round(requests)
	for i := range requests {
		if err == nil && requests[i] != nil {
			err = m.receive(&m.feeds[i], pages[i])
		}
	}
	return err
}

func (m *merger) receive(f *feed, page []byte) error {
	size := len(page) - trailerBytes
	if size < 0 {
		return call.ErrMalformed
	}
	if trailer := binary.LittleEndian.Uint64(page[size:]); trailer != morePages {
		m.total += int(trailer)
		f.complete = true
	}
	f.unread += string(page[:size])
	return m.hold(size)
}
