package keyspace

import "unsafe"

// SetHeapBytes records that an Object now uses n bytes of the Go heap. l is the Object's embedded Link. n excludes the
// Object's data.Table, which accounts for itself. An Object calls SetHeapBytes after every change. The bytes count
// toward the arena's footprint only while the Object is stored under a key, because the garbage collector frees them
// once the Object is dropped.
func (ks *Keyspace) SetHeapBytes(l *Link, n int64) {
	if l.ref != 0 {
		ks.Arena.AddHeapBytes(n - l.heapBytes)
	}
	l.heapBytes = n
}

// chargeObjectIndex updates the arena's memory accounting for ks.objects and ks.objectFree.
func (ks *Keyspace) chargeObjectIndex() {
	size := int64(cap(ks.objects))*int64(unsafe.Sizeof(Object(nil))) + int64(cap(ks.objectFree))*objectNumberBytes
	ks.Arena.AddHeapBytes(size - ks.objectIndexBytes)
	ks.objectIndexBytes = size
}

// maxIdleObjectSlots is the number of entries in ks.objects that are kept until the next Trim even if all are unused.
// This avoids reallocating the slice when one value is repeatedly created and deleted.
const maxIdleObjectSlots = 64

// releaseIdleObjectIndex frees ks.objects if none of its entries is in use.
func (ks *Keyspace) releaseIdleObjectIndex() {
	if len(ks.objectFree) == len(ks.objects) {
		ks.objects, ks.objectFree = nil, nil
		ks.chargeObjectIndex()
	}
}

// Trim frees memory that the keyspace keeps only for reuse. It should be called periodically.
func (ks *Keyspace) Trim() {
	ks.scratchKey.dropLongName()
	ks.cachedObject, ks.cachedKey = nil, Key{}
	ks.releaseIdleObjectIndex()
	ks.Arena.Trim()
}
