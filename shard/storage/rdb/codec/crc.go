package codec

import (
	"encoding/binary"
	"hash/crc64"
)

// polynomial is the bit-reversed polynomial of CRC-64/Jones, the checksum that Redis uses.
const polynomial = 0x95ac9329ac4bc9b5

// crcTables[n][b] is the checksum of the byte b followed by n zeros. Package crc64 keeps such tables only for its own
// polynomials. For others it processes short inputs byte by byte, and builds the tables again for each long one.
var crcTables = func() (t [8]crc64.Table) {
	t[0] = *crc64.MakeTable(polynomial)
	for n := 1; n < len(t); n++ {
		for b, crc := range &t[n-1] {
			t[n][b] = t[0][byte(crc)] ^ crc>>8
		}
	}
	return t
}()

// Checksum updates crc with the bytes of b. Unlike the standard library, Redis does not invert the value before and
// after the update.
func Checksum(crc uint64, b []byte) uint64 {
	t := &crcTables
	for ; len(b) >= 8; b = b[8:] {
		w := crc ^ binary.LittleEndian.Uint64(b)
		crc = t[7][byte(w)] ^ t[6][byte(w>>8)] ^ t[5][byte(w>>16)] ^ t[4][byte(w>>24)] ^
			t[3][byte(w>>32)] ^ t[2][byte(w>>40)] ^ t[1][byte(w>>48)] ^ t[0][w>>56]
	}
	for _, x := range b {
		crc = t[0][byte(crc)^x] ^ crc>>8
	}
	return crc
}

// ReplacePrefix returns the checksum of an input after its first bytes have been replaced. crc is the checksum of the
// original input, which has size bytes and starts with oldPrefix. Both prefixes must have the same length.
//
// The checksum is linear, so it changes by the difference between the prefixes' checksums, multiplied by x^8 for each
// byte that follows.
func ReplacePrefix(crc uint64, size int64, oldPrefix, newPrefix []byte) uint64 {
	difference, power := Checksum(0, oldPrefix)^Checksum(0, newPrefix), uint64(one>>8)
	for n := size - int64(len(oldPrefix)); n > 0; n >>= 1 {
		if n&1 != 0 {
			difference = multiply(difference, power)
		}
		power = multiply(power, power)
	}
	return crc ^ difference
}

// one is the polynomial x^0 in the bit-reversed representation. Shifting it to the right multiplies it by x.
const one = 1 << 63

// multiply returns the product of two polynomials, modulo the checksum's polynomial.
func multiply(a, b uint64) (product uint64) {
	for term := uint64(one); term != 0; term >>= 1 {
		if a&term != 0 {
			product ^= b
		}
		b = b>>1 ^ b&1*polynomial
	}
	return product
}
