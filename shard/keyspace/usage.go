package keyspace

import "unsafe"

// SetHeapBytes records that the Object that embeds l now uses n bytes of the Go heap, not including its data.Table,
// which accounts for itself. An Object calls it after every change. The bytes count toward the arena's footprint only
// while the Object is stored under a key, because the garbage collector frees them as soon as the Object is dropped.
func (ks *Keyspace) SetHeapBytes(l *Link, n int64) {
	if l.ref != 0 {
		ks.Arena.AddHeapBytes(n - l.heapBytes)
	}
	l.heapBytes = n
}

// chargeObjectIndex brings the charge for the slices that hold the Objects up to date.
func (ks *Keyspace) chargeObjectIndex() {
	size := int64(cap(ks.objects))*int64(unsafe.Sizeof(Object(nil))) + int64(cap(ks.objectFree))*numberBytes
	ks.Arena.AddHeapBytes(size - ks.objectIndexBytes)
	ks.objectIndexBytes = size
}

// maxIdleObjectSlots is the number of slots that a keyspace without Objects keeps until the next Trim, so that
// repeatedly creating and deleting one value does not reallocate them each time.
const maxIdleObjectSlots = 64

// releaseIdleObjectIndex frees the slots for Objects if none of them is in use.
func (ks *Keyspace) releaseIdleObjectIndex() {
	if len(ks.objectFree) == len(ks.objects) {
		ks.objects, ks.objectFree = nil, nil
		ks.chargeObjectIndex()
	}
}

// Trim frees memory that the keyspace keeps only for reuse. It should be called periodically.
func (ks *Keyspace) Trim() {
	ks.releaseIdleObjectIndex()
	ks.Arena.Trim()
}
