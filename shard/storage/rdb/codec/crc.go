package codec

import "hash/crc64"

// polynomial is the bit-reversed polynomial of CRC-64/Jones, the checksum that Redis uses.
const polynomial = 0x95ac9329ac4bc9b5

var crcTable = crc64.MakeTable(polynomial)

// Checksum updates crc with the bytes of b. Unlike the standard library, Redis does not invert the value before and
// after the update.
func Checksum(crc uint64, b []byte) uint64 { return ^crc64.Update(^crc, crcTable, b) }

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
