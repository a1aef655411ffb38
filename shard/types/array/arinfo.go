package array

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/sparse"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var arinfoSpec = command.Spec{
	Name:       "arinfo",
	Number:     696,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Describes an array and how it is stored",
	Complexity: "O(1), or O(N) with FULL, where N is the number of slices",
	Arity:      -2,
	Flags:      command.ReadOnly,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "full", Type: command.ArgPureToken, Token: "FULL", Optional: true},
	},
}

func arinfo(c *engine.Ctx) {
	full := len(c.Args) == 3 && c.ArgIs(2, "FULL")
	if len(c.Args) > 2 && !full {
		c.Out.Error(reply.ErrSyntax)
		return
	}
	a, ok := find(c)
	switch slices, _ := a.elements.Nodes(); {
	case !ok:
	case a == missing:
		c.Out.Error(reply.ErrNoSuchKey)
	case !full:
		c.Out.Map(summaryFields)
		a.writeSummary(c.Out)
	case !c.ExceedsBudget(slices):
		c.Out.Map(summaryFields + sliceFields)
		a.writeSummary(c.Out)
		a.writeSliceStatistics(c.Out)
	}
}

// The numbers of fields that writeSummary and writeSliceStatistics write.
const (
	summaryFields = 7
	sliceFields   = 5
)

// writeSummary writes the fields that ARINFO always has. Those after the first three describe Troupe's own tree.
func (a *Array) writeSummary(w *reply.Writer) {
	field := func(name string, n uint64) {
		w.BulkString(name)
		writeIndex(w, n)
	}
	next := a.next
	if next > maxIndex { // as in Redis
		next = 0
	}
	slices, directories := a.elements.Nodes()
	field("count", uint64(a.elements.Count()))
	field("len", a.length())
	field("next-insert-index", next)
	field("slices", uint64(slices))
	field("directory-size", uint64(slices+max(directories-1, 0))) // all entries of directories
	field("super-dir-entries", uint64(max(directories-1, 0)))     // the entries that refer to other directories
	field("slice-size", sparse.SliceSize)
}

// maxSparseElements is the number of elements up to which a slice is reported as sparse. It is Redis's default for
// array-sparse-kmax. Troupe stores all slices in the same way.
const maxSparseElements = 10

// writeSliceStatistics writes the fields that FULL adds.
func (a *Array) writeSliceStatistics(w *reply.Writer) {
	var denseSlices, denseElements, denseIndexes, sparseSlices, sparseElements int
	a.elements.EachSlice(func(elements, indexes int) {
		if elements > maxSparseElements {
			denseSlices, denseElements, denseIndexes = denseSlices+1, denseElements+elements, denseIndexes+indexes
		} else {
			sparseSlices, sparseElements = sparseSlices+1, sparseElements+elements
		}
	})
	ratio := func(name string, total, n int) {
		w.BulkString(name)
		w.Double(float64(total) / float64(max(n, 1)))
	}
	w.BulkString("dense-slices")
	w.Int(int64(denseSlices))
	w.BulkString("sparse-slices")
	w.Int(int64(sparseSlices))
	ratio("avg-dense-size", denseIndexes, denseSlices)
	ratio("avg-dense-fill", denseElements, denseIndexes)
	ratio("avg-sparse-size", sparseElements, sparseSlices)
}
