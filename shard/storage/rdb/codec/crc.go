package codec

import "hash/crc64"

// polynomial is the bit-reversed polynomial of CRC-64/Jones, the checksum that Redis uses.
const polynomial = 0x95ac9329ac4bc9b5

var crcTable = crc64.MakeTable(polynomial)

// Checksum updates crc with the bytes of b. Unlike the standard library, Redis does not invert the value before and
// after the update.
func Checksum(crc uint64, b []byte) uint64 { return ^crc64.Update(^crc, crcTable, b) }
