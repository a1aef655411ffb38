package murmur

import (
	"encoding/binary"
	"testing"
)

// SMHasher publishes a verification code for each function: the hash of the hashes of 256 keys of increasing length.
func TestVerificationCodes(t *testing.T) {
	var key, hashes32, hashes64 []byte
	for i := range 256 {
		hashes32 = binary.LittleEndian.AppendUint32(hashes32, Hash2(key, uint32(256-i)))
		hashes64 = binary.LittleEndian.AppendUint64(hashes64, Hash64A(key, uint64(256-i)))
		key = append(key, byte(i))
	}
	if got := Hash2(hashes32, 0); got != 0x27864c1e {
		t.Errorf("Hash2 has the code %#x", got)
	}
	if got := uint32(Hash64A(hashes64, 0)); got != 0x1f0d3804 {
		t.Errorf("Hash64A has the code %#x", got)
	}
}
