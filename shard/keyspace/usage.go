package keyspace

import "unsafe"

// SetHeapBytes records that the Object which embeds l now takes n bytes on Go's heap, not including its data.Table, which
// charges itself. An Object calls it after every change. The bytes count toward the arena's footprint only while a key
// has the Object, because the garbage collector frees them as soon as the Object is dropped.
func (ks *Keyspace) SetHeapBytes(l *Link, n int64) {
	if l.at != 0 {
		ks.Arena.AddHeapBytes(n - l.heapBytes)
	}
	l.heapBytes = n
}

// chargeObjectIndex brings the charge for the slices that hold the Objects up to date.
func (ks *Keyspace) chargeObjectIndex() {
	now := int64(cap(ks.objects))*int64(unsafe.Sizeof(Object(nil))) + int64(cap(ks.objectFree))*numberBytes
	ks.Arena.AddHeapBytes(now - ks.objectIndexBytes)
	ks.objectIndexBytes = now
}

// maxIdleObjectSlots is how many slots a keyspace without Objects keeps until the next Trim, so that creating and deleting
// one value in turn does not allocate them each time.
const maxIdleObjectSlots = 64

// releaseIdleObjectIndex frees the slots for Objects if none of them is in use.
func (ks *Keyspace) releaseIdleObjectIndex() {
	if len(ks.objectFree) == len(ks.objects) {
		ks.objects, ks.objectFree = nil, nil
		ks.chargeObjectIndex()
	}
}

// Trim frees memory that the keyspace only keeps for reuse. It is to be called now and then.
func (ks *Keyspace) Trim() {
	ks.releaseIdleObjectIndex()
	ks.Arena.Trim()
}
