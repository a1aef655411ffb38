package index

import (
	"slices"

	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/work"
)

// Form is a term by which a word of a query also matches, such as its stem.
type Form struct {
	Text   string
	Fields []int // positions in the schema, or nil for all fields
}

// OtherForms returns what a request adds to a query.Term in some fields, whether or not the index has those terms.
func (x *Index) OtherForms(req *Request, term *query.Node, fields []int, budget *work.Budget) ([]Form, error) {
	s := &search{Index: x, request: req, scoring: scoring{scorer: Unscored}, budget: budget}
	all, isExpanded := s.compileWord(term, x.restrict(x.allFields, fields)).(*union)
	var forms []Form
	for i := 1; isExpanded && i < len(all.children) && s.err == nil; i++ {
		c := all.children[i].(*wordClause)
		isExcluded := func(field int) bool { return !c.fields.has(x.def.Fields[field].TextNumber) }
		forms = append(forms, Form{textOf(c.key), slices.DeleteFunc(slices.Clone(fields), isExcluded)})
		s.spend(1 + len(fields))
	}
	return forms, s.err
}
