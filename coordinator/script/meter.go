package script

import (
	"context"
	"errors"
	"reflect"
	"time"
	"unsafe"

	"github.com/troupedb/troupe/coordinator/script/codegen"
	lua "github.com/yuin/gopher-lua"
)

const (
	// checkEvery is the number of Lua instructions between checks of the kill flag and the budgets. It amounts to about
	// 20 µs.
	checkEvery = 1024
	// One instruction can scan a whole string or table, so checks are more frequent when a run holds a lot of data. The
	// interval is scanBytes divided by the bytes held, but at least minCheckEvery instructions.
	scanBytes     = 64 << 20
	minCheckEvery = 8
	// bytesPerWork is how many allocated or scanned bytes count as one instruction.
	bytesPerWork = 64
	// bytesPerStep estimates how much an instruction can allocate without being charged. For example, creating a table
	// and setting its first field allocates 2 KB in three instructions.
	bytesPerStep = 256
	// Live memory is measured again when it may have reached the limit, but not before 1/countDivisor of the limit has
	// been allocated, because each measurement visits every object.
	countDivisor = 4
	// bigString is the length at which strings are deduplicated when live memory is measured. A shorter string is
	// counted once per reference.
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

// meter bounds a run's time and memory. It implements context.Context, because gopher-lua calls its context's Done
// method before each instruction.
type meter struct {
	vm           *vm
	steps        uint64
	nextCheck    uint64 // the value of steps at the next check
	max          uint64 // the limit on steps; 0 means no limit
	charged      int    // bytes allocated since live memory was last measured
	live         int    // live bytes at the last measurement
	objects      int    // live objects at the last measurement
	chargedExact int    // the part of charged that was counted exactly, not estimated from steps
	input        int    // bytes of the code, the keys and the arguments
	stride       int    // instructions between the last check and the next
	stopReason   error  // why the run is being terminated; the script cannot catch it
}

// The reasons for terminating a run.
var (
	//nolint:staticcheck // The text is that of Redis.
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

func (mt *meter) reset(max uint64) {
	mt.steps, mt.nextCheck, mt.max = 0, 1, max
	mt.charged, mt.live, mt.objects, mt.chargedExact, mt.stopReason = 0, 0, 0, 0, nil
}

// Done is called at every instruction. Returning a closed channel terminates the script.
func (mt *meter) Done() <-chan struct{} {
	mt.steps++
	if mt.steps < mt.nextCheck {
		return nil
	}
	return mt.check()
}

func (mt *meter) check() <-chan struct{} {
	switch {
	case mt.stopReason != nil:
	case mt.steps == 1:
		mt.schedule()
		mt.vm.L.Panic = mt.vm.panic // PCall has installed its own handler.
	default:
		executed := mt.stride
		mt.schedule()
		switch kill := mt.vm.req.Kill; {
		case kill != nil && kill.Load():
			mt.terminate(errKilled)
		case mt.max != 0 && mt.steps > mt.max, mt.vm.req.overdue():
			mt.terminate(mt.vm.req.overrunError())
		default:
			mt.charge(executed * bytesPerStep)
		}
	}
	if mt.stopReason == nil {
		return nil
	}
	return closedChannel
}

// schedule sets the step of the next check.
func (mt *meter) schedule() {
	mt.stride = checkEvery
	if held := mt.input + mt.live + mt.chargedExact; held > scanBytes/checkEvery {
		mt.stride = max(scanBytes/held, minCheckEvery)
	}
	mt.nextCheck = mt.steps + uint64(mt.stride)
}

// terminate makes every further instruction fail.
func (mt *meter) terminate(reason error) {
	if mt.stopReason == nil {
		mt.stopReason = reason
	}
	mt.nextCheck = 0
}

// charge counts n allocated bytes and reports whether the run may continue. Once enough bytes have accumulated, it
// measures the live memory and terminates the run if that exceeds the limit.
func (mt *meter) charge(n int) bool {
	mt.charged += n
	limit := mt.vm.engine.opts.MemoryLimit
	if mt.charged < max(limit-mt.live, limit/countDivisor) {
		return mt.stopReason == nil
	}
	mt.live, mt.objects = mt.vm.countLive(limit, mt.objects)
	mt.charged, mt.chargedExact = 0, 0
	if mt.live > limit || n > limit-mt.live {
		mt.terminate(errMemory)
	}
	return mt.stopReason == nil
}

// Err, Deadline and Value complete the implementation of context.Context.
func (mt *meter) Err() error {
	if mt.stopReason == nil {
		return nil
	}
	return mt.stopReason
}

func (mt *meter) Deadline() (deadline time.Time, ok bool) { return time.Time{}, false }

func (mt *meter) Value(any) any { return nil }

var _ context.Context = (*meter)(nil)

// charge counts n bytes that a library function is about to allocate, and raises an error if they exceed the memory
// limit. The bytes also count as work, so that a script is moved off the event loop before it fills a large buffer.
func (m *vm) charge(L *lua.LState, n int) {
	if m.chargedExact += n; n >= bytesPerWork {
		m.chargeWork(L, n/bytesPerWork)
	}
	if !m.meter.charge(n) {
		m.unwind(L)
	}
}

// chargeWork counts n units of work outside the interpreter, such as pattern matching steps, as instructions.
func (m *vm) chargeWork(L *lua.LState, n int) {
	m.steps += uint64(n)
	if m.steps >= m.nextCheck && m.check() != nil {
		m.unwind(L)
	}
}

// unwind raises an error in a run that has been terminated.
func (m *vm) unwind(L *lua.LState) { m.fail(L, 0, m.stopReason.Error()) }

// heapWalker adds up the size of everything that is reachable from the interpreter.
type heapWalker struct {
	m     *vm
	limit int
	total int
	// seen holds the addresses of objects, prototypes and long strings. They are not pointers, so that the garbage
	// collector need not scan them.
	seen  map[uintptr]struct{}
	queue []lua.LValue
}

// countLive returns the number of bytes and objects that the script can still reach. It stops early once the bytes
// exceed limit. expected is an estimate of the number of objects.
func (m *vm) countLive(limit, expected int) (bytes, objects int) {
	w := &heapWalker{m: m, limit: limit, seen: make(map[uintptr]struct{}, expected),
		queue: make([]lua.LValue, 0, expected)}
	for proxy, inner := range m.proxied {
		w.mark(unsafe.Pointer(proxy))
		w.mark(unsafe.Pointer(inner))
	}
	w.add(&m.keys.table)
	w.add(&m.argv.table)
	if m.host != nil && m.host.loading != nil {
		for _, callback := range m.host.loading.callbacks {
			w.add(callback)
		}
	}
	for object := range m.addresses {
		w.total += sizeField
		w.add(object)
	}
	w.stack(m.L)
	for th, co := range m.threads {
		w.add(co.fn)
		w.add(th)
	}
	for len(w.queue) > 0 && w.total <= limit {
		v := w.queue[len(w.queue)-1]
		w.queue = w.queue[:len(w.queue)-1]
		w.visit(v)
	}
	return w.total, len(w.seen)
}

// mark records an object, and reports whether it is new.
func (w *heapWalker) mark(p unsafe.Pointer) bool {
	before := len(w.seen)
	w.seen[uintptr(p)] = struct{}{}
	return len(w.seen) > before
}

func (w *heapWalker) add(v lua.LValue) {
	switch v := v.(type) {
	case nil:
	case lua.LString:
		if len(v) < bigString || w.mark(unsafe.Pointer(unsafe.StringData(string(v)))) {
			w.total += len(v) + sizeElement
		}
	case *lua.LTable, *lua.LFunction, *lua.LState, *lua.LUserData:
		if w.mark(reflect.ValueOf(v).UnsafePointer()) {
			w.queue = append(w.queue, v)
		}
	default:
		w.total += sizeElement
	}
}

func (w *heapWalker) visit(v lua.LValue) {
	switch v := v.(type) {
	case *lua.LTable:
		w.table(v)
	case *lua.LFunction:
		w.total += sizeFunction + sizeUpvalue*len(v.Upvalues)
		w.code(v.Proto)
		for _, u := range v.Upvalues {
			if u != nil {
				w.add(u.Value())
			}
		}
	case *lua.LState:
		w.total += sizeThread + sizeElement*stackSlots(v)
		w.stack(v)
	case *lua.LUserData:
		w.total += sizeTable
	}
}

// code adds the size of a prototype that loadstring created. It skips the script's own code, which the cache accounts
// for.
func (w *heapWalker) code(p *lua.FunctionProto) {
	if p == nil || unsafe.StringData(p.SourceName) == unsafe.StringData(w.m.chunk) || !w.mark(unsafe.Pointer(p)) {
		return
	}
	w.total += codegen.Size(p) + len(p.SourceName)
	var mark func(*lua.FunctionProto)
	mark = func(p *lua.FunctionProto) {
		w.mark(unsafe.Pointer(p))
		for _, inner := range p.FunctionPrototypes {
			mark(inner)
		}
	}
	mark(p)
}

// table adds the size of a table. This includes the slots and keys of deleted elements, because gopher-lua never
// releases them.
func (w *heapWalker) table(t *lua.LTable) {
	array, keys := *arrayOf(t), hashKeysOf(t)
	w.total += sizeTable + sizeElement*cap(array) + sizeField*len(keys)
	w.add(t.Metatable)
	for _, v := range array {
		if v != lua.LNil {
			before := w.total
			w.add(v)
			w.total = max(w.total, before+minElementValue)
		}
	}
	for k := range keys {
		w.add(k)
		w.add(t.RawGetH(k))
	}
}

// stack adds the values on a thread's stack. gopher-lua has no accessor for the stack, but GetLocal accepts any index
// relative to a frame. The scan therefore goes up and then down from the top frame until it reaches each end of the
// stack.
func (w *heapWalker) stack(L *lua.LState) {
	frame, ok := L.GetStack(0)
	if !ok {
		return
	}
	for i := 1; ; i++ {
		name, v := local(L, frame, i)
		if name == "" {
			break
		}
		w.add(v)
	}
	for i := 0; ; i-- {
		name, v := local(L, frame, i)
		if name == "" {
			break
		}
		w.add(v)
	}
}

// local wraps GetLocal, and returns an empty name instead of panicking if i is past either end of the stack.
func local(L *lua.LState, frame *lua.Debug, i int) (name string, v lua.LValue) {
	defer func() {
		if recover() != nil {
			name, v = "", nil
		}
	}()
	return L.GetLocal(frame, i)
}
