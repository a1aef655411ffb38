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
	// checkEvery is how many Lua instructions pass between two looks at the
	// kill flag and the budgets: some 20 µs.
	checkEvery = 1024
	// One instruction can scan a whole string or table, so the checks come more often when a run holds much data:
	// after scanBytes divided by that amount of instructions, but at least minCheckEvery.
	scanBytes     = 64 << 20
	minCheckEvery = 8
	// bytesPerWork is how many allocated or scanned bytes count as one instruction.
	bytesPerWork = 64
	// bytesPerStep is what an instruction may allocate unseen, mostly: a table
	// that gets its first field takes 2 KB in three instructions.
	bytesPerStep = 256
	// countEvery is how many bytes may have been allocated before what is live
	// is counted again.
	countEvery = 64 << 20
	// bigString is the length from which equal strings are told apart when
	// live memory is counted.
	bigString = 64
	// Rough sizes in bytes of Go values that Lua values are made of.
	sizeTable    = 128
	sizeElement  = 16
	sizeField    = 120
	sizeFunction = 112
	sizeUpvalue  = 64
	sizeThread   = 32 << 10
	// minElementValue is the least that a value in an array counts in addition to its slot.
	minElementValue = 20
)

// meter bounds a run's time and memory. The interpreter asks it at each
// instruction, as its context.
type meter struct {
	vm         *vm
	steps      uint64
	nextCheck  uint64 // steps at which to look again
	max        uint64 // steps allowed, 0 is no limit
	charged    int    // bytes allocated since live memory was counted
	live       int    // bytes live when last counted
	built      int    // the part of charged that is known, not estimated from the steps
	input      int    // bytes of the code, the keys and the arguments
	stride     int    // instructions between the last check and the next
	stopReason error  // why the run ends; the script cannot catch it
}

// The reasons for which a run is ended.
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

// Done is called at every instruction; a closed channel ends the script.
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
		b.vm.L.Panic = b.vm.panic // PCall has set one that is not ours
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

// end makes every further instruction fail.
func (b *meter) terminate(reason error) {
	if b.stopReason == nil {
		b.stopReason = reason
	}
	b.nextCheck = 0
}

// charge counts n allocated bytes and tells whether the run may go on.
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

// Err, Deadline and Value complete context.Context.
func (b *meter) Err() error {
	if b.stopReason == nil {
		return nil
	}
	return b.stopReason
}

func (b *meter) Deadline() (deadline time.Time, ok bool) { return time.Time{}, false }

func (b *meter) Value(any) any { return nil }

var _ context.Context = (*meter)(nil)

// charge counts memory that a library function is about to take, and raises an
// error when it is too much. The memory also counts as work, so that a script
// leaves its event loop before it fills a large buffer.
func (m *vm) charge(L *lua.LState, n int) {
	if m.built += n; n >= bytesPerWork {
		m.chargeWork(L, n/bytesPerWork)
	}
	if !m.meter.charge(n) {
		m.stop(L)
	}
}

// work counts n units of work outside the interpreter, such as steps of a
// pattern match, as instructions.
func (m *vm) chargeWork(L *lua.LState, n int) {
	m.steps += uint64(n)
	if m.steps >= m.nextCheck && m.check() != nil {
		m.stop(L)
	}
}

// stop unwinds a run that has ended.
func (m *vm) stop(L *lua.LState) { m.fail(L, 0, m.stopReason.Error()) }

// census adds up what can be reached from the interpreter.
type heapWalker struct {
	m       *vm
	limit   int
	total   int
	seen    map[any]struct{}
	strings map[*byte]struct{}
	queue   []lua.LValue
}

// countLive returns the bytes that the script can still reach, or a number over
// limit as soon as it is known to be larger.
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

// code adds a prototype that loadstring has made. The script's own code is counted by the cache.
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

// stack adds the values on a thread's stack. The interpreter has no accessor
// for it, but its debug interface reads locals by number relative to a frame,
// also below the frame, until the stack ends.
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

// local is GetLocal, with no name past either end of the stack.
func local(L *lua.LState, frame *lua.Debug, i int) (name string, v lua.LValue) {
	defer func() {
		if recover() != nil {
			name, v = "", nil
		}
	}()
	return L.GetLocal(frame, i)
}
