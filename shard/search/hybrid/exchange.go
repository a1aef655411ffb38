package hybrid

import (
	"cmp"
	"slices"
	"unsafe"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/pipeline"
	"github.com/troupedb/troupe/shard/search/work"
)

// Every request asks for the next page of a node's candidates. Only its last page is shorter than call.PageBytes.
var pageRequest = []byte{0}

const (
	// candidateBytes and candidateWork are the cost of a candidate without its row, including the references to it.
	candidateBytes = int(unsafe.Sizeof(candidate{})) + 32
	candidateWork  = 4
	// maxGatheredBytes limits the memory of the candidates even without maxmemory.
	maxGatheredBytes = 1 << 30
)

const errMemory reply.Error = "ERR the documents to combine need more than 1 GiB of memory. Use a smaller WINDOW, " +
	"or LOAD fewer fields."

// server produces the pages of one node.
type server struct {
	reader     call.Reader
	loader     *pipeline.Loader
	hasMatched bool
	unsent     []*candidate
}

func (h *hybrid) NewServer(r call.Reader) call.Server {
	return &server{reader: r, loader: h.plan.NewLoader(r)}
}

func (s *server) Serve(_ []byte, budget *work.Budget) (page []byte, err error) {
	if !s.hasMatched {
		if err := s.match(budget); err != nil {
			return nil, err
		}
	}
	for encoded := []byte(nil); len(s.unsent) > 0 && len(page) < call.PageBytes; s.unsent = s.unsent[1:] {
		c := s.unsent[0]
		row, err := s.loader.Load(c.Hit, budget)
		if err != nil {
			return nil, err
		}
		encoded = pipeline.AppendRow(encoded[:0], row)
		page = call.AppendBytes(page, c.Key)
		page = call.AppendFloat(call.AppendFloat(page, c.scores[byText]), c.scores[byVector])
		page = call.AppendBytes(page, encoded)
	}
	return page, nil
}

// match runs both searches. A document that both find becomes one candidate.
func (s *server) match(budget *work.Budget) error {
	s.hasMatched = true
	found := map[string]*candidate{}
	for search := range searches {
		result, err := s.reader.Match(search)
		if err != nil {
			return err
		}
		for _, hit := range result.Hits {
			if err := charge(budget, candidateBytes); err != nil {
				return err
			}
			if found[hit.Key] == nil {
				found[hit.Key] = newCandidate(hit)
				s.unsent = append(s.unsent, found[hit.Key])
			}
			if search == byVector {
				hit.Score = -hit.Distances[0]
			}
			found[hit.Key].scores[search] = hit.Score
		}
	}
	return nil
}

// charge accounts for the creation of a candidate.
func charge(budget *work.Budget, bytes int) error {
	if err := budget.Reserve(bytes); err != nil {
		return err
	}
	return budget.Spend(candidateWork + expr.Cost(bytes))
}

// gather returns the candidates of all nodes.
func (h *hybrid) gather(parts call.Parts, budget *work.Budget) ([]*candidate, error) {
	r := receiver{plan: h.plan, budget: budget}
	requests := slices.Repeat([][]byte{pageRequest}, parts.Len())
	for slices.ContainsFunc(requests, func(request []byte) bool { return request != nil }) {
		pages, err := parts.Round(requests)
		if err != nil {
			return nil, err
		}
		for i, page := range pages {
			if err := r.receive(page); err != nil {
				return nil, err
			}
			if len(page) < call.PageBytes {
				requests[i] = nil
			}
		}
	}
	return r.candidates, nil
}

// receiver decodes pages.
type receiver struct {
	plan       *pipeline.Plan
	budget     *work.Budget
	candidates []*candidate
	bytes      int
}

func (r *receiver) receive(page []byte) error {
	for d := (call.Decoder{Rest: page}); len(d.Rest) > 0; {
		c := newCandidate(index.Hit{Key: string(d.Bytes())})
		c.scores[byText], c.scores[byVector], c.row = d.Float(), d.Float(), r.plan.NewRow()
		_, err := pipeline.ReadRow(c.row, string(d.Bytes()))
		if err := cmp.Or(d.Err, err); err != nil {
			return err
		}
		bytes := candidateBytes + len(c.Key) + expr.SizeOf(c.row)
		r.candidates, r.bytes = append(r.candidates, c), r.bytes+bytes
		if r.bytes > maxGatheredBytes {
			return errMemory
		}
		if err := charge(r.budget, bytes); err != nil {
			return err
		}
	}
	return nil
}
