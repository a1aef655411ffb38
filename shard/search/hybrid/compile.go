package hybrid

import (
	"slices"

	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/query"
)

// parseQuery parses the query of a search. As in RediSearch, its tags select documents but add nothing to their scores.
func (p *parser) parseQuery(search int, clause string) (*query.Query, error) {
	q, err := query.Parse(p.def, p.queries[search], p.options.Options)
	if err != nil {
		return nil, err
	}
	hasVector := q.KNN != nil
	walk(q.Root, func(n *query.Node) {
		hasVector = hasVector || n.Kind == query.VectorRange
		if n.Kind == query.Tags {
			n.Weight = 0
		}
	})
	if hasVector {
		return nil, option.Errorf("Vector expressions are not allowed in FT.HYBRID %s", clause)
	}
	return q, nil
}

func walk(n *query.Node, visit func(*query.Node)) {
	visit(n)
	for _, child := range n.Children {
		walk(child, visit)
	}
}

func (p *parser) compileText() error {
	q, err := p.parseQuery(byText, "SEARCH")
	r := p.options.Request
	r.Query, r.Limit = q, p.window
	p.requests[byText] = r
	return err
}

func (p *parser) compileVector() error {
	q, err := p.parseQuery(byVector, "VSIM FILTER")
	if err != nil {
		return err
	}
	v, limit := &p.vector, p.window
	q.Yields = []*query.Vector{v}
	if p.given["RANGE"] {
		inRange := query.NewNode(query.VectorRange)
		inRange.Field, inRange.Vector = v.Field, v
		q.Root = query.NewNode(query.Intersection, q.Root, inRange)
	} else {
		q.KNN, limit = v, min(v.K, limit)
	}
	r := p.options.Request
	r.Query, r.Scorer, r.Order.By, r.Limit = q, index.Unscored, index.ByDistance, limit
	p.requests[byVector] = r
	v.Blob, err = p.blob()
	return err
}

func (p *parser) blob() ([]byte, error) {
	blob, exists := p.options.Params[p.parameter]
	switch size := p.def.Fields[p.vector.Field].Vector.BlobSize(); {
	case !exists:
		return nil, option.Errorf("No such parameter `%s`", p.parameter)
	case len(blob) != size:
		return nil, option.Errorf("Error parsing vector similarity query: query vector blob size (%d) does not match "+
			"index's expected size (%d).", len(blob), size)
	}
	return blob, nil
}

// build compiles the pipeline. The key and the fused score are in the reply unless LOAD chooses the properties. An
// alias is always in it.
func (p *parser) build(resp3 bool) (_ call.Call, err error) {
	b := p.builder
	b.Format, err = p.options.Format(resp3)
	if err != nil {
		return nil, err
	}
	define := func(name string, isHidden bool) int {
		if isHidden {
			return b.HiddenInput(name)
		}
		return b.Input(name)
	}
	h := &hybrid{fusion: p.fusion, timeout: p.options.Timeout, keySlot: define("__key", p.given["LOAD"])}
	h.yields = []yield{{fused, define("__score", p.given["LOAD"] || p.aliases[fused] != "")}}
	for score, alias := range p.aliases {
		switch {
		case alias == "":
		case p.def.Field(alias) != nil:
			return nil, option.Errorf("Property `%s` already exists in schema", alias)
		case slices.Contains(p.aliases[:score], alias):
			return nil, option.Errorf("Property `%s` specified more than once", alias)
		default:
			h.yields = append(h.yields, yield{score, b.Input(alias)})
		}
	}
	b.DefaultLimit(defaultLimit)
	h.plan, err = b.Plan()
	if err != nil {
		return nil, err
	}
	return h, nil
}
