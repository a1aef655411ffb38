package rdb

import "hash/crc64"

// polynomial is that of Redis's checksum, CRC-64 "Jones", with its bits reversed.
const polynomial = 0x95ac9329ac4bc9b5

var checksums = crc64.MakeTable(polynomial)

// checksum returns the checksum of what has checksum crc and is followed by b. Redis does not invert it as
// the standard library does.
func checksum(crc uint64, b []byte) uint64 { return ^crc64.Update(^crc, checksums, b) }
