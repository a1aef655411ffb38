package hll

import (
	"encoding/binary"
	"fmt"
	"math"
)

// selfTestElements is the number of elements that SelfTest adds, which takes a few milliseconds. Redis adds 10 million.
const selfTestElements = 100_000

// SelfTest adds elements derived from seed to a dense sketch and to an initially sparse one. It returns an error if
// their counts disagree or are off by more than six standard errors.
func SelfTest(seed uint64) error {
	const defaultSparseLimit = 3000
	d, _ := ToDense(New())
	dense, sparse := Edit{Bytes: d, Copied: true}, Edit{Bytes: New(), Copied: true, SparseLimit: defaultSparseLimit}
	nextCheck := 1
	for n := 1; n <= selfTestElements; n++ {
		var element [8]byte
		binary.LittleEndian.PutUint64(element[:], uint64(n)^seed)
		index, value := RegisterFor(element[:])
		dense.setDense(index, value)
		if _, err := sparse.Set(index, value); err != nil {
			return err
		}
		if n < nextCheck {
			continue
		}
		nextCheck *= 10
		a, _ := Count(dense.Bytes)
		b, err := Count(sparse.Bytes)
		if err != nil || a != b {
			return fmt.Errorf("dense/sparse disagree: %d, %d", a, b)
		}
		tolerance := math.Ceil(6 * 1.04 / math.Sqrt(registers) * float64(n))
		if absErr := math.Abs(float64(a) - float64(n)); absErr > tolerance {
			return fmt.Errorf("%s. card:%d abserr:%.0f", "Too big error", n, absErr)
		}
	}
	return nil
}
