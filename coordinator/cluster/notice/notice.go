// Package notice formats operator-facing messages about loads, saves and shutdowns.
package notice

import (
	"fmt"
	"strconv"
)

// Printer prints messages for the operator. A nil Printer discards them.
type Printer func(string)

// Printf formats a message and prints it.
func (p Printer) Printf(format string, args ...any) {
	if p != nil {
		p(fmt.Sprintf(format, args...))
	}
}

// Count formats n with thousands separators, followed by the singular or plural noun, as in "1,200 keys".
func Count(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	text := strconv.FormatInt(n, 10)
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text + " " + noun + "s"
}

// CountIs formats n and the noun followed by "is" or "are", as in "1,200 keys are".
func CountIs(n int64, noun string) string {
	if n == 1 {
		return Count(n, noun) + " is"
	}
	return Count(n, noun) + " are"
}
