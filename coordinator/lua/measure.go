package lua

import (
	"math"
	"math/bits"
)

// measurement adds up the memory that a State can reach.
type measurement struct {
	heap    *Heap
	number  uint32 // marks the objects that have been reached
	bytes   int
	pending []Value // objects that have been reached but not visited
	// Strings and chunks have no room for a mark. strings has the address of each long string, and of each range of
	// blockSize bytes that holds short ones. The value has a bit for each granule of such a range that is in use.
	strings map[uintptr]uint32
	// spareBytes is the size of the other granules. They are alive only if their range is a block.
	spareBytes int
	chunks     map[*Chunk]struct{}
	lastChunk  *Chunk
}

// Measure returns the number of bytes that can be reached from the stack, the globals and the given values.
func (s *State) Measure(roots ...Value) int { return s.measureWithBlocks(math.MaxInt, roots) }

// measureWithBlocks is like Measure if at most blockBytes are in blocks of short strings.
func (s *State) measureWithBlocks(blockBytes int, roots []Value) int {
	s.measurements++
	m := measurement{
		heap: &s.Heap, number: s.measurements, strings: map[uintptr]uint32{}, chunks: map[*Chunk]struct{}{},
	}
	m.reachAll(roots)
	m.reach(s.Globals.Value())
	m.reach(s.raised)
	m.visitStack(&s.callStack)
	if s.running != nil {
		m.reach(s.running.Value())
	}
	m.drain()
	return m.bytes + min(m.spareBytes, blockBytes)
}

// reach counts a string, or schedules the visit of an object that has not been reached before.
func (m *measurement) reach(v Value) {
	var mark *uint32
	switch v.Type() {
	case TypeString:
		m.countString(v)
		return
	case TypeTable, TypeFunction, TypeThread:
		mark = &v.header().mark
	case typeCell:
		mark = &v.cell().mark
	default:
		return
	}
	if *mark != m.number {
		*mark, m.pending = m.number, append(m.pending, v)
	}
}

// granule is the smallest amount of memory that a string keeps alive.
const granule = blockSize / 32

func (m *measurement) countString(v Value) {
	address, size := v.address(), len(v.Text())
	if size > maxShortString {
		if m.strings[address] == 0 {
			m.strings[address] = 1
			m.bytes += size
		}
		return
	}
	// Go aligns an allocation of blockSize bytes to its size. The lowest bit distinguishes ranges from long strings.
	key, granules := address&^(blockSize-1)|1, max(size+granule-1, granule)/granule
	old := m.strings[key]
	added := (uint32(1)<<granules - 1) << (address % blockSize / granule) &^ old
	if added == 0 {
		return
	}
	if old == 0 {
		m.spareBytes += blockSize
	}
	m.strings[key] = old | added
	m.bytes += granule * bits.OnesCount32(added)
	m.spareBytes -= granule * bits.OnesCount32(added)
}

func (m *measurement) drain() {
	for len(m.pending) > 0 {
		v := m.pending[len(m.pending)-1]
		m.pending = m.pending[:len(m.pending)-1]
		switch v.Type() {
		case TypeTable:
			m.visitTable(v.Table())
		case TypeFunction:
			m.visitFunction(v.Function())
		case TypeThread:
			m.visitCoroutine(v.Coroutine())
		default:
			m.bytes += cellSize
			m.reach(v.cell().value)
		}
	}
}

func (m *measurement) reachAll(values []Value) {
	m.heap.Work(1 + len(values)/2)
	for _, v := range values {
		m.reach(v)
	}
}

func (m *measurement) visitTable(t *Table) {
	m.bytes += t.size()
	m.reachAll(t.array)
	if t.meta != nil {
		m.reach(t.meta.Value())
	}
	m.heap.Work(len(t.nodes))
	for i := range t.nodes {
		m.reach(t.nodes[i].key)
		m.reach(t.nodes[i].value)
	}
}

func (m *measurement) visitFunction(f *Function) {
	m.bytes += f.size()
	m.reachAll(f.upvalues)
	if f.IsNative() || f.proto.Chunk == m.lastChunk {
		return
	}
	m.lastChunk = f.proto.Chunk
	if _, seen := m.chunks[m.lastChunk]; !seen {
		m.chunks[m.lastChunk] = struct{}{}
		m.bytes += m.lastChunk.Size
	}
}

func (m *measurement) visitCoroutine(c *Coroutine) {
	m.bytes += coroutineSize
	m.reach(c.body)
	m.visitStack(&c.calls)
	if c.resumer != nil {
		m.reach(c.resumer.Value())
	}
}

// visitStack also clears what earlier calls have left on the stack, because Go would keep those values alive.
func (m *measurement) visitStack(c *callStack) {
	m.bytes += len(c.stack)*valueSize + cap(c.frames)*frameSize
	extent := c.extent()
	clear(c.stack[extent:c.used])
	c.clearReturnedFrames(len(c.frames))
	m.reachAll(c.stack[:extent])
}
