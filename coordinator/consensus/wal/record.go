package wal

import (
	"encoding/binary"
	"hash/crc32"
)

// A record consists of the body's length (4 bytes), a CRC32C (4 bytes) and the body, which starts with a kind and a
// group ID. The CRC also covers the segment number and the record's offset, so a record is valid only at its original
// position.
const frameSize = 8

const (
	kindHeader = 1 + iota
	kindSyncMarker
	kindUpdate
	kindDrop
)

// syncMarkerSize is the size of a sync marker's body: the kind, group 0 and an 8-byte offset.
const syncMarkerSize = 10

// version is the prefix of every segment header.
const version = "troupe wal 1\n"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(seq uint64, offset int64, body []byte) uint32 {
	var position [16]byte
	binary.LittleEndian.PutUint64(position[:], seq)
	binary.LittleEndian.PutUint64(position[8:], uint64(offset))
	return crc32.Update(crc32.Checksum(position[:], castagnoli), castagnoli, body)
}

// appendRecord appends a record that will be stored at the given offset of segment seq.
func appendRecord(dst []byte, seq uint64, offset int64, kind byte, group uint64, payload func([]byte) []byte) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, frameSize)...)
	dst = append(dst, kind)
	dst = binary.AppendUvarint(dst, group)
	if payload != nil {
		dst = payload(dst)
	}
	body := dst[start+frameSize:]
	binary.LittleEndian.PutUint32(dst[start:], uint32(len(body)))
	binary.LittleEndian.PutUint32(dst[start+4:], checksum(seq, offset, body))
	return dst
}

// readRecord returns the body of the record at offset in segment b, or nil if there is no valid record there.
func readRecord(b []byte, seq uint64, offset int64) []byte {
	b = b[offset:]
	if len(b) < frameSize {
		return nil
	}
	n := int64(binary.LittleEndian.Uint32(b))
	if n < 2 || n > MaxRecord || n > int64(len(b)-frameSize) {
		return nil
	}
	body := b[frameSize : frameSize+n]
	if checksum(seq, offset, body) != binary.LittleEndian.Uint32(b[4:]) {
		return nil
	}
	return body
}

// syncedOffsetAfter returns the highest durable offset in any sync marker that follows offset, or 0 if there is none.
func syncedOffsetAfter(b []byte, seq uint64, offset int64) int64 {
	var highest int64
	for pos := offset + 1; pos+frameSize+syncMarkerSize <= int64(len(b)); pos++ {
		if binary.LittleEndian.Uint32(b[pos:]) != syncMarkerSize || b[pos+frameSize] != kindSyncMarker {
			continue
		}
		if body := readRecord(b, seq, pos); body != nil {
			highest = max(highest, int64(binary.LittleEndian.Uint64(body[2:])))
		}
	}
	return highest
}

// decoder reads a record's body. It sets bad if the body is truncated or malformed.
type decoder struct {
	b   []byte
	bad bool
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 {
		d.bad, d.b = true, nil
		return 0
	}
	d.b = d.b[n:]
	return v
}

func (d *decoder) byte() byte {
	if len(d.b) == 0 {
		d.bad = true
		return 0
	}
	v := d.b[0]
	d.b = d.b[1:]
	return v
}

// bytes returns a length-prefixed slice that aliases the body.
func (d *decoder) bytes() []byte {
	n := d.uvarint()
	if n > uint64(len(d.b)) {
		d.bad, d.b = true, nil
		return nil
	}
	v := d.b[:n:n]
	d.b = d.b[n:]
	return v
}

// count reads an element count. Each element takes at least one byte, so the count cannot exceed the remaining length.
func (d *decoder) count() int {
	n := d.uvarint()
	if n > uint64(len(d.b)) {
		d.bad, d.b = true, nil
		return 0
	}
	return int(n)
}

func appendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

func appendHardState(dst []byte, h HardState) []byte {
	dst = binary.AppendUvarint(dst, h.Term)
	dst = binary.AppendUvarint(dst, h.Vote)
	return binary.AppendUvarint(dst, h.Commit)
}

func (d *decoder) hardState() HardState { return HardState{d.uvarint(), d.uvarint(), d.uvarint()} }

// appendMeta appends a snapshot's metadata. Its data is stored in a separate file.
func appendMeta(dst []byte, s *Snapshot) []byte {
	dst = binary.AppendUvarint(dst, s.Index)
	dst = binary.AppendUvarint(dst, s.Term)
	return appendBytes(dst, s.Conf)
}

func (d *decoder) meta() Snapshot {
	return Snapshot{Index: d.uvarint(), Term: d.uvarint(), Conf: append([]byte(nil), d.bytes()...)}
}

// Flags for the optional parts of an update record.
const (
	hasSnapshot = 1 << iota
	hasReset
	hasHardState
)

func appendUpdate(dst []byte, u *Update) []byte {
	var flags byte
	if u.Snapshot != nil {
		flags |= hasSnapshot
	}
	if u.Reset {
		flags |= hasReset
	}
	if u.HardState != (HardState{}) {
		flags |= hasHardState
	}
	dst = append(dst, flags)
	if u.Snapshot != nil {
		dst = appendMeta(dst, u.Snapshot)
	}
	if flags&hasHardState != 0 {
		dst = appendHardState(dst, u.HardState)
	}
	dst = binary.AppendUvarint(dst, u.First)
	dst = binary.AppendUvarint(dst, uint64(len(u.Entries)))
	for i := range u.Entries {
		e := &u.Entries[i]
		dst = binary.AppendUvarint(dst, e.Index)
		dst = binary.AppendUvarint(dst, e.Term)
		dst = append(dst, e.Type)
		dst = appendBytes(dst, e.Data)
	}
	return dst
}

// update decodes the output of appendUpdate. The entries' data aliases the body.
func (d *decoder) update() Update {
	var u Update
	flags := d.byte()
	if flags&hasSnapshot != 0 {
		s := d.meta()
		u.Snapshot = &s
	}
	u.Reset = flags&hasReset != 0
	if flags&hasHardState != 0 {
		u.HardState = d.hardState()
	}
	u.First = d.uvarint()
	for range d.count() {
		u.Entries = append(u.Entries, Entry{d.uvarint(), d.uvarint(), d.byte(), d.bytes()})
	}
	return u
}
