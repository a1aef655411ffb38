package locks

import (
	"maps"
	"testing"

	"pgregory.net/rapid"
)

func TestSagaMapMatchesBuiltinMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var m SagaMap[uint64, int]
		model := map[uint64]*int{}
		for range 100 {
			id := rapid.Uint64Range(1, 3*inlineSagas).Draw(t, "saga")
			if rapid.Bool().Draw(t, "put") {
				model[id] = new(int)
				m.Put(id, model[id])
			} else {
				delete(model, id)
				m.Delete(id)
			}
			if m.Get(id) != model[id] || m.Get(0) != nil || m.Len() != len(model) ||
				!maps.Equal(maps.Collect(m.All()), model) {
				t.Fatalf("got %v, want %v", m, model)
			}
		}
	})
}
