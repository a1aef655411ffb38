package schema

import (
	"slices"

	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/option"
)

// maxFilterInputs limits the distinct properties in a filter, because each write looks for all of them.
const maxFilterInputs = 128

// Filter is the condition under which a document belongs to an index. The zero value accepts all documents.
type Filter struct {
	Text string
	Expr *expr.Expr
	// Inputs has the path of the property in each slot of Expr. That of the key is nil.
	Inputs []*Path
}

func (p *parser) filter() (err error) {
	f := &p.index.Filter
	f.Text, err = p.Text()
	if err != nil {
		return option.Bad("FILTER", err)
	}
	f.Expr, err = expr.Parse(f.Text)
	return err
}

// bindFilter resolves the properties of the filter, once the fields are known.
func (x *Index) bindFilter() error {
	if x.Filter.Expr == nil {
		return nil
	}
	var names []string
	return x.Filter.Expr.Bind(func(name string) (int, error) {
		if slot := slices.Index(names, name); slot >= 0 {
			return slot, nil
		}
		if len(names) == maxFilterInputs {
			return 0, option.Errorf("ERR the FILTER of an index is limited to %d fields", maxFilterInputs)
		}
		var path *Path
		if name != "__key" {
			path, _ = x.Resolve(name)
		}
		names, x.Filter.Inputs = append(names, name), append(x.Filter.Inputs, path)
		return len(names) - 1, nil
	})
}
