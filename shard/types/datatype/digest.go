package datatype

import "crypto/sha1"

// Reader runs a read-only command on one key and returns the reply in RESP2. command is in lower case, and args are
// the arguments after the key. The reply is valid until the next call.
type Reader func(command string, args ...string) []byte

// Digest is a hash of a value. It is computed the same way as in Redis, so that digests from the two servers can be
// compared.
type Digest [sha1.Size]byte

// Add folds b into the digest. The result does not depend on the order of the calls.
func (d *Digest) Add(b []byte) {
	for i, x := range sha1.Sum(b) {
		d[i] ^= x
	}
}

// Mix folds b into the digest. The result depends on the order of the calls.
func (d *Digest) Mix(b []byte) {
	d.Add(b)
	*d = sha1.Sum(d[:])
}
