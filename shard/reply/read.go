package reply

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/troupedb/troupe/shard/data/num"
)

const (
	// maxLineBytes limits the lines that Skip and Counter accept. Redis limits its own inline lines to the same 64 KiB.
	maxLineBytes = 64 << 10
	// maxPayloadBytes is Redis's default proto-max-bulk-len.
	maxPayloadBytes = 512 << 20
	// maxElements limits the elements that one reply may announce. It prevents overflow.
	maxElements = 1 << 32
	// maxLengthDigits is enough for the longest length that maxElements allows.
	maxLengthDigits = 11
)

// ErrProtocol reports that a server sent data that is not RESP, or that exceeds a limit.
var ErrProtocol = errors.New("not a RESP reply")

// form says what follows the first line of a value.
type form uint8

const (
	formInvalid   form = iota
	formLine           // nothing, because the line holds the whole value
	formNull           // nothing, because the value is a null
	formPayload        // n bytes and a CRLF
	formAggregate      // n values
)

// isWellFramed reports whether a line that ends in LF has a type byte and ends in CRLF.
func isWellFramed(line []byte) bool { return len(line) >= 3 && line[len(line)-2] == '\r' }

// parseHeader parses the first line of a value, including its CRLF. Read, Skip and Counter all use it. For a RESP3
// attribute, n includes the annotated reply as an extra, final element.
func parseHeader(line []byte) (f form, n int64) {
	if !isWellFramed(line) {
		return formInvalid, 0
	}
	switch line[0] {
	case '+', '-', ':', ',', '#', '(':
		return formLine, 0
	case '_':
		return formNull, 0
	}
	digits := line[1 : len(line)-2]
	null := string(digits) == "-1"
	if !null {
		if len(digits) == 0 || len(digits) > maxLengthDigits {
			return formInvalid, 0
		}
		for _, b := range digits {
			if b < '0' || b > '9' {
				return formInvalid, 0
			}
			n = n*10 + int64(b-'0')
		}
	}
	f, limit := formAggregate, int64(maxElements)
	switch line[0] {
	case '$', '=', '!':
		f, limit = formPayload, maxPayloadBytes
	case '*', '~', '>':
	case '%':
		n *= 2
	case '|':
		n = 2*n + 1
	default:
		return formInvalid, 0
	}
	switch {
	case null:
		return formNull, 0
	case n > limit:
		return formInvalid, 0
	}
	return f, n
}

func invalidLine(line []byte) error { return fmt.Errorf("%w: %.40q", ErrProtocol, line) }

func lineTooLong(limit int) error {
	return fmt.Errorf("%w: line longer than %d bytes", ErrProtocol, limit)
}

// readLine returns the next line with its line ending. The line is valid until the next read from in.
func readLine(in *bufio.Reader, limit int) ([]byte, error) {
	line, err := in.ReadSlice('\n')
	var long []byte
	for errors.Is(err, bufio.ErrBufferFull) && len(long)+len(line) <= limit {
		long = append(long, line...)
		line, err = in.ReadSlice('\n')
	}
	if len(long)+len(line) > limit {
		return nil, lineTooLong(limit)
	}
	if long != nil {
		line = append(long, line...)
	}
	return line, err
}

// Read reads the next value from an untrusted server. As with Parse, the elements of an aggregate follow as separate
// values. Unlike Parse, Read returns memory that the caller owns, also stores an integer's digits in Bulk, and counts
// the reply that follows a RESP3 attribute as the attribute's last element.
//
// Read fails with ErrProtocol if the input is malformed, or if a line or payload is longer than limit bytes.
func Read(in *bufio.Reader, limit int) (Value, error) {
	line, err := readLine(in, limit)
	if err != nil {
		return Value{}, err
	}
	v := Value{Kind: line[0]}
	switch f, n := parseHeader(line); f {
	case formLine:
		v.Bulk = bytes.Clone(line[1 : len(line)-2])
		if v.Kind == ':' {
			v.Int, _ = num.ParseInt(v.Bulk)
		}
	case formNull:
		v.Len = -1
	case formAggregate:
		v.Len = int(n)
	case formPayload:
		if n > int64(limit) {
			return Value{}, fmt.Errorf("%w: string longer than %d bytes", ErrProtocol, limit)
		}
		payload := make([]byte, n+2)
		if _, err := io.ReadFull(in, payload); err != nil {
			return Value{}, err
		}
		if string(payload[n:]) != "\r\n" {
			return Value{}, fmt.Errorf("%w: string does not end in CRLF", ErrProtocol)
		}
		v.Bulk = payload[:n]
	default:
		return Value{}, invalidLine(line)
	}
	return v, nil
}

// Skip discards one complete reply without storing its strings. If the reply is or contains a simple error, Skip
// returns the first such error as an Error, and the reader remains usable.
func Skip(in *bufio.Reader) (firstErr error) {
	for pending := int64(1); pending > 0; pending-- {
		line, err := readLine(in, maxLineBytes)
		if err != nil {
			return err
		}
		switch f, n := parseHeader(line); {
		case f == formInvalid, f == formAggregate && pending+n > maxElements:
			return invalidLine(line)
		case f == formAggregate:
			pending += n
		case f == formPayload:
			if _, err := in.Discard(int(n) + 2); err != nil {
				return err
			}
		case line[0] == '-' && firstErr == nil:
			firstErr = Error(line[1 : len(line)-2])
		}
	}
	return firstErr
}
