// Package option reads the arguments of the search commands, with the number syntax and the errors of RediSearch.
package option

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// The reasons for which a Scanner fails. Bad turns them into replies.
const (
	ErrMissing reply.Error = "Expected an argument, but none provided"
	ErrType    reply.Error = "Could not convert argument to expected type"
	ErrRange   reply.Error = "Value is outside acceptable bounds"
	ErrUnknown reply.Error = "Unknown argument"
)

// maxErrorBytes limits the length of an error that quotes arguments.
const maxErrorBytes = 1024

// Errorf returns a reply.Error whose text may quote arguments. As in RediSearch, it has no error code.
func Errorf(format string, args ...any) error {
	text := fmt.Appendf(nil, format, args...)
	return reply.Error(reply.Text(text[:min(len(text), maxErrorBytes)]))
}

// Bad returns the error for an option whose value is invalid for the given reason. It returns nil if that is nil.
func Bad(name string, reason error) error {
	if reason == nil {
		return nil
	}
	return Errorf("Bad arguments for %s: %v", name, reason)
}

// Unsupported returns the error for a feature of RediSearch that Troupe lacks.
func Unsupported(feature string) error { return Errorf("ERR %s is not supported", feature) }

// Is reports whether arg is the keyword, ignoring case.
func Is(arg []byte, keyword string) bool {
	return len(arg) == len(keyword) && strings.EqualFold(string(arg), keyword)
}

// Scanner reads arguments in order. Its results are views of them.
type Scanner struct {
	Args [][]byte
	Pos  int // the index of the next argument
}

// Len returns the number of arguments that remain.
func (s *Scanner) Len() int { return len(s.Args) - s.Pos }

// Peek returns the next argument without consuming it, or nil at the end.
func (s *Scanner) Peek() []byte {
	if s.Len() == 0 {
		return nil
	}
	return s.Args[s.Pos]
}

// Accept consumes the next argument if it is the keyword, and reports whether it is.
func (s *Scanner) Accept(keyword string) bool {
	found := Is(s.Peek(), keyword)
	if found {
		s.Pos++
	}
	return found
}

// maxKeywordBytes exceeds the length of every keyword.
const maxKeywordBytes = 32

// Keyword consumes the next argument, which must exist, and returns it in upper case. It returns "" for an argument
// that is too long to be a keyword.
func (s *Scanner) Keyword() string {
	s.Pos++
	if len(s.Last()) > maxKeywordBytes {
		return ""
	}
	return strings.ToUpper(string(s.Last()))
}

// Last returns the argument that was consumed last.
func (s *Scanner) Last() []byte { return s.Args[s.Pos-1] }

// Bytes consumes an argument.
func (s *Scanner) Bytes() ([]byte, error) {
	if s.Len() == 0 {
		return nil, ErrMissing
	}
	s.Pos++
	return s.Last(), nil
}

// Text consumes an argument and returns a copy of it.
func (s *Scanner) Text() (string, error) {
	arg, err := s.Bytes()
	return string(arg), err
}

// Float consumes a number, which may be infinite.
func (s *Scanner) Float() (float64, error) {
	arg, err := s.Bytes()
	if err != nil {
		return 0, err
	}
	x, ok := num.ParseFloat(arg)
	if !ok {
		return 0, ErrType
	}
	return x, nil
}

// Int consumes an integer from low to high, which may be written as a float.
func (s *Scanner) Int(low, high int) (int, error) {
	arg, err := s.Bytes()
	if err != nil {
		return 0, err
	}
	n, err := strconv.Atoi(string(arg))
	if err != nil {
		x, ok := num.ParseFloat(arg)
		if !ok || x != math.Trunc(x) || math.Abs(x) >= math.MaxInt {
			return 0, ErrType
		}
		n = int(x)
	}
	if n < low || n > high {
		return 0, ErrRange
	}
	return n, nil
}

// Count consumes an integer that is not negative.
func (s *Scanner) Count() (int, error) { return s.Int(0, math.MaxInt) }

// List consumes a count and that many arguments, and returns those.
func (s *Scanner) List() ([][]byte, error) {
	n, err := s.Int(0, math.MaxUint32)
	if err != nil {
		return nil, err
	}
	if n > s.Len() {
		return nil, ErrMissing
	}
	s.Pos += n
	return s.Args[s.Pos-n : s.Pos : s.Pos], nil
}

// Texts is like List, but returns copies. After a success, the result is not nil even if it is empty.
func (s *Scanner) Texts() ([]string, error) {
	list, err := s.List()
	texts := make([]string, len(list))
	for i, arg := range list {
		texts[i] = string(arg)
	}
	return texts, err
}
