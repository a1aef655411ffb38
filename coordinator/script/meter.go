package script

import (
	"context"
	"errors"
	"time"
	"unsafe"

	"github.com/troupedb/troupe/coordinator/script/codegen"
	lua "github.com/yuin/gopher-lua"
)

const (
	// checkEvery is the number of Lua instructions, about 20 µs, between checks of the kill flag and the budgets.
	checkEvery = 1024
	// One instruction can scan a whole string or table, so checks are more frequent when a run holds a lot of data. The
	// interval is scanBytes divided by the bytes held, but at least minCheckEvery instructions.
	scanBytes     = 64 << 20
	minCheckEvery = 8
	// bytesPerWork is how many allocated or scanned bytes count as one instruction.
	bytesPerWork = 64
	// bytesPerStep estimates how much an instruction can allocate without being charged. For example, a table that gets
	// its first field takes 2 KB in three instructions.
	bytesPerStep = 256
	// countEvery is how many bytes may be allocated before live memory is measured again.
	countEvery = 64 << 20
	// bigString is the minimum length of a string that is counted only once, however many references to it exist.
	bigString = 64
	// Approximate sizes, in bytes, of the Go values that represent Lua values.
	sizeTable    = 128
	sizeElement  = 16
	sizeField    = 120
	sizeFunction = 112
	sizeUpvalue  = 64
	sizeThread   = 32 << 10
	// minElementValue is the minimum charge for a value in an array, in addition to its slot.
	minElementValue = 20
)

// meter bounds a run's time and memory. It is installed as the interpreter's context, which the interpreter consults at
// each instruction.
type meter struct {
	vm         *vm
	steps      uint64
	nextCheck  uint64 // the value of steps at the next check
	max        uint64 // the limit on steps; 0 means no limit
	charged    int    // bytes allocated since live memory was last measured
	live       int    // live bytes at the last measurement
	built      int    // the part of charged that is exact and not estimated from steps
	input      int    // bytes of the code, the keys and the arguments
	stride     int    // instructions between the last check and the next
	stopReason error  // why the run is being terminated; the script cannot catch it
}

// The reasons for terminating a run.
var (
	//lint:ignore ST1005 the text is Redis's
	errKilled = errors.New("Script killed by user with SCRIPT KILL...")
	errMemory = errors.New("not enough memory")
	errSteps  = errors.New("Script exceeded its limit of executed instructions")
	errPanic  = errors.New("internal error in the script interpreter")
)

var closedChannel = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

func (b *meter) reset(max uint64) {
	b.steps, b.nextCheck, b.max = 0, 1, max
	b.charged, b.live, b.built, b.stopReason = 0, 0, 0, nil
}

// Done is called at every instruction. Returning a closed channel terminates the script.
func (b *meter) Done() <-chan struct{} {
	b.steps++
	if b.steps < b.nextCheck {
		return nil
	}
	return b.check()
}

func (b *meter) check() <-chan struct{} {
	switch {
	case b.stopReason != nil:
	case b.steps == 1:
		b.schedule()
		b.vm.L.Panic = b.vm.panic // PCall has installed its own handler.
	default:
		executed := b.stride
		b.schedule()
		switch kill := b.vm.req.Kill; {
		case kill != nil && kill.Load():
			b.terminate(errKilled)
		case b.max != 0 && b.steps > b.max, b.vm.req.overdue():
			b.terminate(b.vm.req.overrun())
		default:
			b.charge(executed * bytesPerStep)
		}
	}
	if b.stopReason == nil {
		return nil
	}
	return closedChannel
}

// schedule sets the step of the next check.
func (b *meter) schedule() {
	b.stride = checkEvery
	if held := b.input + b.live + b.built; held > scanBytes/checkEvery {
		b.stride = max(scanBytes/held, minCheckEvery)
	}
	b.nextCheck = b.steps + uint64(b.stride)
}

// terminate makes every further instruction fail.
func (b *meter) terminate(reason error) {
	if b.stopReason == nil {
		b.stopReason = reason
	}
	b.nextCheck = 0
}

// charge counts n allocated bytes and reports whether the run may continue.
func (b *meter) charge(n int) bool {
	b.charged += n
	limit := b.vm.engine.opts.MemoryLimit
	every := min(countEvery, limit/4)
	if b.charged < every && n < limit {
		return b.stopReason == nil
	}
	b.live = b.vm.countLive(limit)
	b.charged, b.built = 0, 0
	if b.live > limit || n > limit-b.live {
		b.terminate(errMemory)
	}
	return b.stopReason == nil
}

// Err, Deadline and Value complete the implementation of context.Context.
func (b *meter) Err() error {
	if b.stopReason == nil {
		return nil
	}
	return b.stopReason
}

func (b *meter) Deadline() (deadline time.Time, ok bool) { return time.Time{}, false }

func (b *meter) Value(any) any { return nil }

var _ context.Context = (*meter)(nil)

// charge counts memory that a library function is about to allocate, and raises an error if that exceeds the limit. The
// memory also counts as work, so that a script leaves its event loop before it fills a large buffer.
func (m *vm) charge(L *lua.LState, n int) {
	if m.built += n; n >= bytesPerWork {
		m.chargeWork(L, n/bytesPerWork)
	}
	if !m.meter.charge(n) {
		m.stop(L)
	}
}

// chargeWork counts n units of work outside the interpreter, such as pattern matching steps, as instructions.
func (m *vm) chargeWork(L *lua.LState, n int) {
	m.steps += uint64(n)
	if m.steps >= m.nextCheck && m.check() != nil {
		m.stop(L)
	}
}

// stop unwinds a run that has been terminated.
func (m *vm) stop(L *lua.LState) { m.fail(L, 0, m.stopReason.Error()) }

// heapWalker adds up the size of everything that is reachable from the interpreter.
type heapWalker struct {
	m       *vm
	limit   int
	total   int
	seen    map[any]struct{}
	strings map[*byte]struct{}
	queue   []lua.LValue
}

// countLive returns the number of bytes that the script can still reach. It stops early once the total exceeds limit.
func (m *vm) countLive(limit int) int {
	c := &heapWalker{m: m, limit: limit, seen: make(map[any]struct{}), strings: make(map[*byte]struct{})}
	for proxy, inner := range m.proxied {
		c.seen[proxy], c.seen[inner] = struct{}{}, struct{}{}
	}
	c.add(&m.keys.table)
	c.add(&m.argv.table)
	if m.host != nil && m.host.loading != nil {
		for _, callback := range m.host.loading.callbacks {
			c.add(callback)
		}
	}
	c.stack(m.L)
	for th, co := range m.threads {
		c.add(co.fn)
		c.add(th)
	}
	for len(c.queue) > 0 && c.total <= limit {
		v := c.queue[len(c.queue)-1]
		c.queue = c.queue[:len(c.queue)-1]
		c.visit(v)
	}
	return c.total
}

func (c *heapWalker) add(v lua.LValue) {
	switch v := v.(type) {
	case nil:
	case lua.LString:
		if len(v) >= bigString {
			at := unsafe.StringData(string(v))
			if _, ok := c.strings[at]; ok {
				return
			}
			c.strings[at] = struct{}{}
		}
		c.total += len(v) + sizeElement
	case *lua.LTable, *lua.LFunction, *lua.LState, *lua.LUserData:
		if _, ok := c.seen[v]; !ok {
			c.seen[v] = struct{}{}
			c.queue = append(c.queue, v)
		}
	default:
		c.total += sizeElement
	}
}

func (c *heapWalker) visit(v lua.LValue) {
	switch v := v.(type) {
	case *lua.LTable:
		c.table(v)
	case *lua.LFunction:
		c.total += sizeFunction + sizeUpvalue*len(v.Upvalues)
		c.code(v.Proto)
		for _, u := range v.Upvalues {
			if u != nil {
				c.add(u.Value())
			}
		}
	case *lua.LState:
		c.total += sizeThread + sizeElement*stackSlots(v)
		c.stack(v)
	case *lua.LUserData:
		c.total += sizeTable
	}
}

// code adds a prototype that loadstring created. The script's own code is counted by the cache.
func (c *heapWalker) code(p *lua.FunctionProto) {
	if _, ok := c.seen[p]; ok || p == nil || unsafe.StringData(p.SourceName) == unsafe.StringData(c.m.chunk) {
		return
	}
	c.total += codegen.Size(p) + len(p.SourceName)
	var mark func(*lua.FunctionProto)
	mark = func(p *lua.FunctionProto) {
		c.seen[p] = struct{}{}
		for _, inner := range p.FunctionPrototypes {
			mark(inner)
		}
	}
	mark(p)
}

// table adds a table, including the slots and keys of deleted elements, which it never releases.
func (c *heapWalker) table(t *lua.LTable) {
	array, keys := *arrayOf(t), hashKeysOf(t)
	c.total += sizeTable + sizeElement*cap(array) + sizeField*len(keys)
	c.add(t.Metatable)
	for _, v := range array {
		if v != lua.LNil {
			before := c.total
			c.add(v)
			c.total = max(c.total, before+minElementValue)
		}
	}
	for k := range keys {
		c.add(k)
		c.add(t.RawGetH(k))
	}
}

// stack adds the values on a thread's stack. The interpreter has no accessor for the stack, but its debug interface can
// read locals by index in both directions from a frame, up to the ends of the stack.
func (c *heapWalker) stack(L *lua.LState) {
	frame, ok := L.GetStack(0)
	if !ok {
		return
	}
	for i := 1; ; i++ {
		name, v := local(L, frame, i)
		if name == "" {
			break
		}
		c.add(v)
	}
	for i := 0; ; i-- {
		name, v := local(L, frame, i)
		if name == "" {
			break
		}
		c.add(v)
	}
}

// local is like GetLocal, but returns an empty name past either end of the stack.
func local(L *lua.LState, frame *lua.Debug, i int) (name string, v lua.LValue) {
	defer func() {
		if recover() != nil {
			name, v = "", nil
		}
	}()
	return L.GetLocal(frame, i)
}
