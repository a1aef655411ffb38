package hll

import "slices"

// Edit changes a sketch in memory of its own, which it takes when the first change comes.
type Edit struct {
	Bytes []byte // the sketch, at first the caller's
	// SparseLimit is the length in bytes beyond which a sparse sketch becomes dense.
	SparseLimit int
	Copied      bool   // Bytes are the Edit's own
	Scratch     []byte // memory for that copy, if the caller has some
}

// Set makes a register at least value. It returns whether that has changed it.
func (e *Edit) Set(index int, value uint8) (changed bool, err error) {
	if IsDense(e.Bytes) {
		return e.setDense(index, value), nil
	}
	if value <= maxValue {
		f, ok := find(e.Bytes, index)
		if !ok {
			return false, ErrCorrupted
		}
		if f.value >= value {
			return false, nil
		}
		e.ensureCopied()
		if e.Bytes, ok = f.replace(e.Bytes, index, value, e.SparseLimit); ok {
			return true, nil
		}
	}
	d, err := ToDense(e.Bytes)
	if err != nil {
		return false, err
	}
	e.Bytes, e.Copied = d, true
	return e.setDense(index, value), nil
}

func (e *Edit) setDense(index int, value uint8) bool {
	if Register(e.Bytes, index) >= value {
		return false
	}
	e.ensureCopied()
	SetRegister(e.Bytes, index, value)
	return true
}

// longestChange is how much longer a sparse sketch becomes at most by one change.
const maxSparseGrowth = 3

func (e *Edit) ensureCopied() {
	if !e.Copied {
		e.Bytes, e.Copied = append(slices.Grow(e.Scratch[:0], len(e.Bytes)+maxSparseGrowth), e.Bytes...), true
	}
}

// Merge makes each register at least what it is in from, and the sketch dense if from is.
func (e *Edit) Merge(from *Registers) error {
	if from.Dense {
		d, err := ToDense(e.Bytes)
		if err != nil {
			return err
		}
		e.Copied = e.Copied || !IsDense(e.Bytes)
		e.Bytes = d
	}
	for i, v := range from.Values {
		if v == 0 {
			continue
		}
		if _, err := e.Set(i, v); err != nil {
			return err
		}
	}
	return nil
}
