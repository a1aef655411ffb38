package lua

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func newHeap() *Heap {
	h := &Heap{limits: Limits{Memory: math.MaxInt32}, measure: func() int { return 0 }}
	h.reset()
	return h
}

// modelKey converts a Lua key to a key of a Go map, so that keys that are equal in Lua are also equal in Go.
func modelKey(key Value) any {
	switch key.Type() {
	case TypeNumber:
		return key.Number()
	case TypeString:
		return key.Text()
	}
	return key
}

// TestTableMatchesModel applies random changes to a table and to a Go map, and compares them after each change.
func TestTableMatchesModel(t *testing.T) {
	for seed := range uint64(200) {
		h, r := newHeap(), rand.New(rand.NewPCG(seed, 0))
		objects := []Value{Bool(true), Bool(false), Null, h.NewTable(0, 0).Value(), h.NewTable(0, 0).Value()}
		span, deletions := 1+r.IntN(80), r.IntN(60)
		keys := []func() Value{
			func() Value { return Int(1 + r.IntN(span)) },
			func() Value { return Int(1 + r.IntN(span)) },
			func() Value { return h.NewString(fmt.Sprint("k", r.IntN(span))) },
			func() Value { return Number(float64(r.IntN(span)) / -4) },
			func() Value { return Int(r.IntN(span) << 24) },
			func() Value { return objects[r.IntN(len(objects))] },
		}[:1+r.IntN(6)]
		table, model := h.NewTable(r.IntN(5), r.IntN(5)), map[any]Value{}
		for i := range 300 {
			key, value := keys[r.IntN(len(keys))](), Int(i)
			if model[modelKey(key)] = value; r.IntN(100) < deletions {
				value = Nil
				delete(model, modelKey(key))
			}
			*h.slot(table, key) = value
			if err := compareWithModel(h, table, model); err != nil {
				t.Fatalf("seed %d, change %d: %v", seed, i, err)
			}
		}
	}
}

func compareWithModel(h *Heap, table *Table, model map[any]Value) error {
	n, previous := 0, Nil
	for key, value := range h.All(table) {
		if want := model[modelKey(key)]; value != want || h.Get(table, key) != want {
			return fmt.Errorf("the key %v has the wrong value", modelKey(key))
		}
		if next, _, _ := h.entryFrom(table, h.positionAfter(table, previous)); next != key {
			return fmt.Errorf("a traversal does not continue with %v", modelKey(key))
		}
		n, previous = n+1, key
	}
	if n != len(model) {
		return fmt.Errorf("a traversal finds %d of %d entries", n, len(model))
	}
	if n := h.Len(table); n > 0 && model[float64(n)].IsNil() || !model[float64(n+1)].IsNil() {
		return fmt.Errorf("the length %d is not a border", n)
	}
	return nil
}

// The expected results of this test come from Lua 5.1.
func TestLayout(t *testing.T) {
	h := newHeap()
	record := h.NewTable(0, 0)
	for _, name := range []string{"a", "b", "c"} {
		*h.slot(record, String(name)) = Bool(true)
	}
	var order []string
	for key := range h.All(record) {
		order = append(order, key.Text())
	}
	if !slices.Equal(order, []string{"a", "c", "b"}) {
		t.Errorf("the keys are in the order %v", order)
	}

	sparse := h.NewTable(0, 0)
	for _, i := range []int{1, 2, 7_000_000} {
		*h.slot(sparse, Int(i)) = Bool(true)
	}
	if n := h.Len(sparse); n != 2 || h.Used() > 1024 {
		t.Errorf("a table with a large key has the length %d, and %d bytes were allocated", n, h.Used())
	}
}

func TestValuesKeepTheirTypes(t *testing.T) {
	// The bits of these numbers equal the tags of other types.
	for bits := range uint64(2 * tagCell) {
		v := Number(math.Float64frombits(bits))
		if v.Type() != TypeNumber || v.IsString() || v.Text() != "" || v.Table() != nil || v.Function() != nil ||
			v.Coroutine() != nil || v.cell() != nil || !v.Truthy() {
			t.Errorf("the number with the bits %#x passes for another type", bits)
		}
	}
	if v := Borrow(nil); !v.IsString() || !v.Truthy() || v.Text() != "" {
		t.Error("the empty string is not a string")
	}
}
