package data

import "sync"

// SharedValue is a counted reference to a value in an extent. The value does not change until the reference is
// released, because a record copies a shared extent before it writes. The zero value refers to nothing.
type SharedValue struct {
	extent *Extent
	val    []byte
}

// Bytes returns the value, which must not be modified.
func (v SharedValue) Bytes() []byte { return v.val }

// Release drops the reference.
func (v SharedValue) Release() {
	if v.extent != nil {
		v.extent.Release()
	}
}

// Share returns a reference to the record's value, which the caller must release. ok is false if the value is not in
// an extent.
func (a *Arena) Share(r Ref) (v SharedValue, ok bool) {
	if r&largeBit == 0 || a.largeAt(r).extent == nil {
		return SharedValue{}, false
	}
	l := a.largeAt(r)
	l.extent.refs.Add(1)
	return SharedValue{l.extent, l.val}, true
}

// SetShared makes the first n bytes of v the record's value, without copying them. The record takes a reference of its
// own, and is charged for the value as if it were a copy. It may move, so SetShared returns its new Ref.
func (a *Arena) SetShared(r Ref, v SharedValue, n int) Ref {
	v.extent.refs.Add(1)
	return a.setExtent(r, v.extent, v.val[:n])
}

// ExtendShared lengthens the value of a record to the first n bytes of the value that was passed to SetShared. The
// record must not have changed in any other way since then.
func (a *Arena) ExtendShared(r Ref, n int) {
	l := a.largeAt(r)
	a.account(r, -1)
	l.val = l.val[:n]
	a.account(r, 1)
}

// Pin passes a SharedValue between a transaction's program and the shards of the same process. A step names the Pin by
// its ID, so the step's arguments can be copied and queued without the value. Only the program owns the Pin. A step
// that runs after the program has released it, because the transaction has aborted, finds nothing.
type Pin struct{ id uint64 }

// pins holds the value of each Pin that has not been released.
var pins = struct {
	mu     sync.Mutex
	values map[uint64]SharedValue
	lastID uint64
}{values: map[uint64]SharedValue{}}

// NewPin returns an empty Pin for Arena.FillPin. The caller must release it.
func NewPin() Pin { return newPin(SharedValue{}) }

// AllocPin returns a Pin with an uninitialized value of n bytes, which the caller must write before it passes the ID
// on. The caller must release the Pin.
func AllocPin(n int) Pin {
	e := NewExtent(n)
	return newPin(SharedValue{e, e.buf[:n]})
}

func newPin(v SharedValue) Pin {
	pins.mu.Lock()
	defer pins.mu.Unlock()
	pins.lastID++
	pins.values[pins.lastID] = v
	return Pin{pins.lastID}
}

// ID returns a number that identifies the Pin within this process and is never reused. It is 0 for the zero Pin.
func (p Pin) ID() uint64 { return p.id }

// Bytes returns the Pin's value, which is valid until Release, or nil if it is empty.
func (p Pin) Bytes() []byte {
	pins.mu.Lock()
	defer pins.mu.Unlock()
	return pins.values[p.id].val
}

// Release frees the Pin and drops its reference. It does nothing for the zero Pin.
func (p Pin) Release() {
	pins.mu.Lock()
	v := pins.values[p.id]
	delete(pins.values, p.id)
	pins.mu.Unlock()
	v.Release()
}

// FillPin makes an empty Pin refer to the record's value. It does nothing if the Pin has been released or the value is
// not in an extent.
func (a *Arena) FillPin(id uint64, r Ref) {
	pins.mu.Lock()
	defer pins.mu.Unlock()
	if v, ok := pins.values[id]; ok && v.extent == nil {
		pins.values[id], _ = a.Share(r)
	}
}

// SharePinned returns a reference to the value of a Pin, which the caller must release. ok is false if the Pin is empty
// or has been released.
func SharePinned(id uint64) (v SharedValue, ok bool) {
	pins.mu.Lock()
	defer pins.mu.Unlock()
	if v = pins.values[id]; v.extent != nil {
		v.extent.refs.Add(1)
	}
	return v, v.extent != nil
}
