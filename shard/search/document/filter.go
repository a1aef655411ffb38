package document

import (
	"errors"

	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/schema"
)

// maxFilterWork limits the work of a filter for one document. It is enough to load, compare or create 4 MiB.
const maxFilterWork = 1 << 16

var errFilterWork = errors.New("the document is too large to index: the FILTER takes too much work")

// Passes reports whether d satisfies a filter. As in RediSearch, it does not if the expression fails, for example
// because a field is missing. An error means that the work has exceeded a limit.
//
// Replicas must reach the same result, so it does not depend on the time: an expired field counts until it is deleted.
func (d Document) Passes(f *schema.Filter, key string) (bool, error) {
	if f.Expr == nil {
		return true, nil
	}
	ev, row := expr.Evaluator{MaxWork: maxFilterWork}, make([]expr.Value, len(f.Inputs))
	defer func() { d.spend(ev.Work) }()
	for slot, path := range f.Inputs {
		if path == nil {
			row[slot] = expr.Text(key)
			continue
		}
		v, err := d.Load(path, 0)
		ev.Work += expr.Cost(v.Size())
		if err != nil || ev.Work > maxFilterWork {
			ev.Work += maxFilterWork // A load that fails has not reported its work.
			return false, errFilterWork
		}
		row[slot] = v.Copy()
	}
	result, err := ev.Evaluate(f.Expr, row)
	if err == expr.ErrTooMuchWork || err == expr.ErrTooLarge {
		ev.Work = max(ev.Work, maxFilterWork)
		return false, errFilterWork
	}
	return err == nil && result.IsTrue(), nil
}
