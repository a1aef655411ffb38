package keyspace

import "github.com/troupedb/troupe/shard/data"

// An image is the encoded value of a key, used to copy the value to another key or shard. It consists of one byte for
// kind and form, followed by the content as encoded by opPut.

// AppendImage appends the image of the value in record r to dst.
func (ks *Keyspace) AppendImage(dst []byte, r data.Ref) []byte {
	return ks.appendContent(append(dst, ks.form(r)), r)
}

// ImageKind returns the kind of the value in an image.
func ImageKind(image []byte) Kind {
	a, _ := formOf(image[0])
	return a.kind
}

// PutImage sets the key to the value in image, which it does not retain. It panics if the image is malformed, because
// all images are produced by Troupe itself.
func (ks *Keyspace) PutImage(k *Key, makers *Makers, image []byte, expiry int64) {
	imp := Import{ks: ks, makers: makers, in: opReader{rest: image[1:]}}
	a, ok := formOf(image[0])
	a.expiry = expiry
	var content []byte
	if a.inRecord() {
		content = imp.in.byteString()
	}
	if !ok || imp.putValue(k, a, content) == 0 || len(imp.in.rest) > 0 {
		panic("keyspace: malformed image")
	}
}

// AppendSmallImage appends the image of a key's value to dst and returns the key's expiry. It appends nothing if the
// key does not exist, and does not remove the key if it has expired. ok is false if the value is an Object, is larger
// than maxBytes or has expiring fields.
func AppendSmallImage(dst []byte, ks *Keyspace, k *Key, maxBytes int) (image []byte, expiry int64, ok bool) {
	switch r := ks.lookup(k); {
	case r == 0:
		return dst, 0, true
	case ks.Object(r) != nil || len(ks.Arena.Val(r)) > maxBytes || ks.HasExpiringFields(r):
		return dst, 0, false
	default:
		return ks.AppendImage(dst, r), ks.Expiry(r), true
	}
}
