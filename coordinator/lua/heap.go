package lua

import (
	"errors"
	"sync/atomic"
)

// Halt is the value with which a run panics when it reaches a limit. Scripts cannot catch it.
type Halt struct{ Reason error }

// ErrMemory is the reason of a Halt when a run exceeds Limits.Memory.
var ErrMemory = errors.New("not enough memory")

// ErrSharedMemory is the reason of a Halt when the runs that share a Pool have exhausted it.
var ErrSharedMemory = errors.New("not enough memory, because other scripts are using it")

// Limits bounds each run of a State.
type Limits struct {
	// Memory limits the bytes that a run can reach. Between two measurements, a run can exceed it by an eighth.
	Memory int
	// Pool, if it is not nil, limits the sum of the memory of several runs.
	Pool *Pool
	// Poll, if it is not nil, is called about every thousand steps with the run's total. An error halts the run.
	Poll func(steps uint64) error
}

// Account is a budget that a run shares with memory outside the interpreter.
type Account interface {
	// SetLiveBytes receives the result of each measurement. An error halts the run.
	SetLiveBytes(n int) error
}

// Time is measured in steps. A step is one instruction, or a similar amount of other work.
const (
	pollInterval = 1024
	// BytesPerStep is how many bytes can be allocated, copied or scanned in one step.
	BytesPerStep = 16
)

const (
	// unpooledBytes is how much a run may allocate before it draws on the Pool. Most runs allocate less.
	unpooledBytes = 64 << 10
	// minMeasureInterval is how many bytes a run may allocate between two measurements, even if few of them are live.
	// While the Pool is mostly unused, a run may allocate an eighth of it.
	minMeasureInterval = 8 << 20
	// smallRunBytes is the size up to which a run may use the last eighth of the Pool.
	smallRunBytes = 1 << 20
)

// Pool is an amount of memory that concurrent runs share. It is safe for concurrent use.
type Pool struct {
	Size int // in bytes; must not change once the pool is in use
	used atomic.Int64
}

// Used returns the number of bytes that runs have reserved.
func (p *Pool) Used() int { return int(p.used.Load()) }

// Resize changes one reservation, in bytes, and reports whether the pool had room. Large reservations cannot take the
// last part of the pool, so that they do not make small ones fail.
func (p *Pool) Resize(from, to int) bool {
	limit := p.Size
	if to > smallRunBytes {
		limit -= p.Size / 8
	}
	for {
		used := p.used.Load()
		if to > from && int(used)+to-from > limit {
			return false
		}
		if p.used.CompareAndSwap(used, used+int64(to-from)) {
			return true
		}
	}
}

// Heap creates tables and strings and operates on them, and accounts for the time and memory that this takes. Any of
// its methods may panic with a Halt.
//
// Go's garbage collector frees the memory, so the heap does not learn when a value dies. It adds up allocations, and
// from time to time measures what is still reachable.
type Heap struct {
	limits Limits
	budget int    // steps until the next poll
	steps  uint64 // steps up to the last poll

	measure   func() int // returns the number of reachable bytes
	live      int        // the result of the last measurement
	allocated int        // bytes allocated since then
	threshold int        // the value of allocated above which the limits are examined again
	reserved  int        // bytes taken from the Pool
	buffered  int        // the capacity of unfinished Buffers, which a measurement cannot reach

	// Account may be nil, and may be changed between runs.
	Account Account

	// LastID is the identifier that was last given to an object. Identifiers take the place of addresses, which would
	// make runs irreproducible. A host that keeps objects for a later run must restore LastID after State.Reset.
	LastID uint32

	block      []byte // holds short strings; its unused capacity is where the next one goes
	blockBytes int    // the size of all blocks that this run has allocated
	scratch    []byte // the memory of the next Buffer
	spares     spares
}

// object is the header of every table, function and coroutine.
type object struct {
	id   uint32 // 0 until the object is used as a key or shown
	mark uint32 // the number of the last measurement that reached the object
}

// reset starts the accounting of a new run.
func (h *Heap) reset() {
	h.reserve(0)
	h.budget, h.steps, h.blockBytes = pollInterval, 0, 0
	h.live, h.allocated, h.threshold, h.buffered = 0, 0, min(unpooledBytes, h.limits.Memory), 0
}

// MemoryLimit returns Limits.Memory.
func (h *Heap) MemoryLimit() int { return h.limits.Memory }

// SetMemoryLimit changes Limits.Memory before a run.
func (h *Heap) SetMemoryLimit(n int) { h.limits.Memory = n }

// Work counts n steps.
func (h *Heap) Work(n int) {
	if h.budget -= n; h.budget < 0 {
		h.poll()
	}
}

// Scan counts the work of reading n bytes.
func (h *Heap) Scan(n int) { h.Work(n / BytesPerStep) }

func (h *Heap) poll() {
	h.steps, h.budget = h.Steps(), pollInterval
	if h.limits.Poll == nil {
		return
	}
	if err := h.limits.Poll(h.steps); err != nil {
		panic(Halt{err})
	}
}

// Steps returns the number of steps of this run.
func (h *Heap) Steps() uint64 { return h.steps + uint64(pollInterval-h.budget) }

// Used returns an upper bound on the bytes that this run has allocated and can still reach.
func (h *Heap) Used() int { return h.live + h.allocated }

// Allocate counts n bytes that the caller is about to allocate. Every value that the caller still needs must be
// reachable from the stack, because it would otherwise escape the measurement.
func (h *Heap) Allocate(n int) {
	h.allocated += n
	if h.budget -= n / BytesPerStep; h.budget < 0 || h.allocated > h.threshold {
		h.checkLimits(n)
	}
}

// checkLimits halts the run unless it has room for an allocation of n bytes, which has already been counted.
func (h *Heap) checkLimits(n int) {
	if n > h.limits.Memory {
		panic(Halt{ErrMemory})
	}
	h.Work(0)
	if h.allocated <= h.threshold {
		return
	}
	if h.allocated > h.measureInterval() || !h.extendReservation() {
		// The interval between measurements grows with their cost, unless the pool is short of memory.
		h.live, h.allocated = h.measure()+h.buffered+n, 0
		if h.live > h.limits.Memory {
			panic(Halt{ErrMemory})
		}
		if h.Account != nil {
			if err := h.Account.SetLiveBytes(h.live); err != nil {
				panic(Halt{err})
			}
		}
		if !h.extendReservation() {
			panic(Halt{ErrSharedMemory})
		}
	}
}

// measureInterval returns how many bytes may be allocated between the last measurement and the next.
func (h *Heap) measureInterval() int {
	interval := max(2*h.live, minMeasureInterval)
	if h.Account != nil { // It does not know what has been allocated since the last measurement.
		interval = max(h.live/2, minMeasureInterval)
	} else if p := h.limits.Pool; p != nil && p.Used() < p.Size/4 {
		interval = max(interval, p.Size/8)
	}
	return min(interval, max(h.limits.Memory-h.live, h.limits.Memory/8))
}

// extendReservation reserves the memory in use and an eighth more, and reports whether the Pool had room.
func (h *Heap) extendReservation() bool {
	margin := max(h.Used()/8, unpooledBytes)
	h.threshold = min(h.allocated+margin, h.measureInterval())
	return h.reserve(h.live + h.threshold)
}

func (h *Heap) reserve(n int) bool {
	if n != h.reserved && h.limits.Pool != nil && !h.limits.Pool.Resize(h.reserved, n) {
		return false
	}
	h.reserved = n
	return true
}

// ID returns the identifier of a table, function or coroutine, and 0 for any other value.
func (h *Heap) ID(v Value) uint32 {
	o := v.header()
	if o == nil {
		return 0
	}
	if o.id == 0 {
		h.LastID++
		o.id = h.LastID
	}
	return o.id
}

// header returns the header of a table, function or coroutine, and nil for any other value.
func (v Value) header() *object {
	switch v.Type() {
	case TypeTable:
		return &v.Table().object
	case TypeFunction:
		return &v.Function().object
	case TypeThread:
		return &v.Coroutine().object
	}
	return nil
}
