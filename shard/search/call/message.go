package call

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/reply"
)

// ErrMalformed means that another node has sent an invalid message.
const ErrMalformed reply.Error = "ERR malformed search message from another node"

// AppendInt appends a number that is not negative to a message.
func AppendInt(dst []byte, n int) []byte { return binary.AppendUvarint(dst, uint64(n)) }

// AppendBool appends 1 or 0 to a message.
func AppendBool(dst []byte, b bool) []byte {
	if b {
		return AppendInt(dst, 1)
	}
	return AppendInt(dst, 0)
}

// AppendFloat appends a float to a message.
func AppendFloat(dst []byte, x float64) []byte {
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(x))
}

// AppendBytes appends a string to a message.
func AppendBytes[T string | []byte](dst []byte, s T) []byte {
	return append(AppendInt(dst, len(s)), s...)
}

// Decoder reads a message. After a failure, Rest is empty, Err is ErrMalformed, and all results are zero.
type Decoder struct {
	Rest []byte
	Err  error
}

// Fail marks the message as invalid.
func (d *Decoder) Fail() { d.Rest, d.Err = nil, ErrMalformed }

// Int reads what AppendInt has written.
func (d *Decoder) Int() int {
	n, size := binary.Uvarint(d.Rest)
	if size <= 0 || n > math.MaxInt {
		d.Fail()
		return 0
	}
	d.Rest = d.Rest[size:]
	return int(n)
}

// Float reads what AppendFloat has written.
func (d *Decoder) Float() float64 {
	var bits [8]byte
	copy(bits[:], d.take(len(bits)))
	return math.Float64frombits(binary.LittleEndian.Uint64(bits[:]))
}

// Bytes reads what AppendBytes has written, and returns a view of the message.
func (d *Decoder) Bytes() []byte { return d.take(d.Int()) }

func (d *Decoder) take(n int) (taken []byte) {
	if n > len(d.Rest) {
		d.Fail()
		return nil
	}
	taken, d.Rest = d.Rest[:n:n], d.Rest[n:]
	return taken
}
