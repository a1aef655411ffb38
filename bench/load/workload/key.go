package workload

import "strings"

// Key is a key template that contains one number.
type Key struct {
	// Space is the space that the number is drawn from.
	Space Space

	text []byte
	at   int // offset of the digits
}

// NewKey parses an argument that contains one placeholder. It returns false if there is none.
func NewKey(word string) (*Key, bool) {
	at := strings.Index(word, "__rand_")
	if at < 0 {
		return nil, false
	}
	space, ok := spaceOf(word[at:])
	return &Key{Space: space, text: []byte(word), at: at}, ok
}

// Of returns the key with the number n. The result is valid until the next call.
func (k *Key) Of(n uint64) []byte {
	putDigits(k.text[k.at:k.at+DigitCount], n)
	return k.text
}
