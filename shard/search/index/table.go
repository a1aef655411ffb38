package index

// pageSize is the number of elements in a page of a table.
const pageSize = 1024

// table stores values under dense IDs, which it reuses. It has pages, so that growth never copies much.
type table[T any] struct {
	pages [][]T
	free  []uint32
}

// at returns the value with an ID that is or was in use. The pointer is good only for reading after the next add.
func (t *table[T]) at(id uint32) *T { return &t.pages[id/pageSize][id%pageSize] }

func (t *table[T]) add(value T) (id uint32) {
	if last := len(t.free) - 1; last >= 0 {
		id, t.free = t.free[last], t.free[:last]
		*t.at(id) = value
		return id
	}
	if len(t.pages) == 0 {
		t.pages = [][]T{nil} // The first page grows gradually, because many indexes are small.
	} else if len(t.pages[len(t.pages)-1]) == pageSize {
		t.pages = append(t.pages, make([]T, 0, pageSize))
	}
	last := len(t.pages) - 1
	t.pages[last] = append(t.pages[last], value)
	return uint32(last*pageSize + len(t.pages[last]) - 1)
}

func (t *table[T]) remove(id uint32) {
	var zero T
	*t.at(id), t.free = zero, append(t.free, id)
}

// bitmapBytes returns the size of a bitmap with a bit for each ID.
func (t *table[T]) bitmapBytes() int { return len(t.pages) * pageSize / 8 }
