package keyspace

import "github.com/troupedb/troupe/shard/data"

// An image is the encoded value of a key, for another shard or another key: one byte for kind and form, and the
// content as in operations.

// AppendImage appends the image of the value in record r.
func (ks *Keyspace) AppendImage(dst []byte, r data.Ref) []byte {
	return ks.appendContent(append(dst, ks.form(r)), r)
}

// PutImage sets the key to the value of an image, of which it keeps no part. It panics if the image is
// malformed, as all images come from this program.
func (ks *Keyspace) PutImage(k *Key, makers *Makers, image []byte, expiry int64) {
	m := Import{ks: ks, makers: makers, in: opReader{rest: image[1:]}}
	a, ok := formOf(image[0])
	a.expiry = expiry
	var content []byte
	if a.kind == String || a.form == formPacked {
		content = m.in.text()
	}
	if !ok || m.putValue(k, a, content) == 0 || len(m.in.rest) > 0 {
		panic("keyspace: a malformed image")
	}
}

// AppendSmall appends the image of a key's value, nothing if there is none, and returns its expiry. It changes nothing, even if
// that is over. ok is false if the value is not in the key's record, or has more than most bytes.
func AppendSmallImage(dst []byte, ks *Keyspace, k *Key, maxBytes int) (image []byte, expiry int64, ok bool) {
	switch r := ks.lookup(k); {
	case r == 0:
		return dst, 0, true
	case ks.Object(r) != nil || len(ks.Arena.Val(r)) > maxBytes:
		return dst, 0, false
	default:
		return ks.AppendImage(dst, r), ks.Expiry(r), true
	}
}
