package workload

import "strings"

// Key is a key name that contains one placeholder.
type Key struct {
	// Space is the range that the placeholder's number is drawn from.
	Space Space

	text []byte
	at   int // offset of the digits
}

// NewKey parses an argument that contains one placeholder. It returns false if there is none.
func NewKey(arg string) (*Key, bool) {
	at := strings.Index(arg, "__rand_")
	if at < 0 {
		return nil, false
	}
	space, ok := spaceOf(arg[at:])
	return &Key{Space: space, text: []byte(arg), at: at}, ok
}

// Of returns the key with its placeholder replaced by n. The result is valid until the next call.
func (k *Key) Of(n uint64) []byte {
	putDigits(k.text[k.at:k.at+DigitCount], n)
	return k.text
}
